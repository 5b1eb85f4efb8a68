synod_sources(unit-tests
  subscriptions_test.cpp
  waiters_test.cpp
)
