add_executable(write-limit write_limit.cpp)
target_link_libraries(write-limit PRIVATE synod::uring)

if(TARGET synod_sqlite)
  add_executable(wide-node wide_node.cpp)
  target_link_libraries(wide-node PRIVATE synod_sqlite synod_gateway synod::sqlite3)
endif()
