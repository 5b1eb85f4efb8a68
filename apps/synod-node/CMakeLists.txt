add_executable(synod-node main.cpp)
target_link_libraries(synod-node PRIVATE synod_store synod_page)
target_precompile_headers(synod-node REUSE_FROM synod_messages)
