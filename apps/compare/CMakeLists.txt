add_executable(write-limit write_limit.cpp)
target_link_libraries(write-limit PRIVATE synod::uring)
