add_executable(synod-ctl main.cpp)
target_link_libraries(synod-ctl PRIVATE synod_control)
target_precompile_headers(synod-ctl REUSE_FROM synod_messages)
