synod_sources(unit-tests
  configuration_test.cpp
  message_test.cpp
  operations_test.cpp
  recent_blocks_test.cpp
  varint_test.cpp
)
