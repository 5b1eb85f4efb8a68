# The settings of cpack for the preset `tarball`. They override those of the Debian package in install.cmake.
cmake_host_system_information(RESULT CPU QUERY OS_PLATFORM)
set(CPACK_PACKAGE_FILE_NAME synod-${CPACK_PACKAGE_VERSION}-linux-${CPU})
set(CPACK_PACKAGING_INSTALL_PREFIX /)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_LIST_DIR}/optimized-node.cmake ${CMAKE_CURRENT_LIST_DIR}/complete-tarball.cmake)
