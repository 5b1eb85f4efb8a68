synod_sources(unit-tests
  command_table_test.cpp
  second_stack_test.cpp
)
