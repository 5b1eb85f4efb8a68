# With SYNOD_OPTIMIZE=ON in the environment, replaces synod-node in the result of `cmake --install`. cpack runs this script first.
# The installed libraries stay as they are, because only the same compiler can use objects for link-time optimization.
set(should_optimize "$ENV{SYNOD_OPTIMIZE}")
if(should_optimize)
  execute_process(COMMAND ${CPACK_SYNOD_SOURCE}/config/scripts/optimize COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND install --strip ${CPACK_SYNOD_SOURCE}/build/optimized/bin/synod-node
    ${CPACK_TEMPORARY_INSTALL_DIRECTORY}${CPACK_PACKAGING_INSTALL_PREFIX}/bin/synod-node COMMAND_ERROR_IS_FATAL ANY)
endif()
