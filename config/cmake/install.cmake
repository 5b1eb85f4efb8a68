# Rules for `cmake --install` and for the Debian package (`cpack`).
include(CMakePackageConfigHelpers)
set(package_directory ${CMAKE_INSTALL_LIBDIR}/cmake/synod)
set(libraries synod_messages synod synod_control synod_gateway synod_web_ui synod_simulation)
set(programs synod-ctl)
if(TARGET synod_sqlite)
  list(APPEND libraries synod_sqlite)
  list(APPEND programs synod-sqlite)
endif()
if(SYNOD_STORE)
  list(APPEND libraries synod_store)
  list(APPEND programs synod-bench synod-dev synod-node synod-sim)
else()
  list(APPEND programs counter-dev counter-node)
endif()

# `cmake --install` and cpack first build all programs, because apps/run builds only one.
if(SYNOD_APPS)
  install(CODE "execute_process(COMMAND \"${CMAKE_COMMAND}\" --build \"${PROJECT_BINARY_DIR}\" --target installed-files COMMAND_ERROR_IS_FATAL ANY)")
  add_custom_target(installed-files)
  add_dependencies(installed-files ${libraries} ${programs})
endif()

install(TARGETS ${libraries} EXPORT synod
  ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR}
  FILE_SET api DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(DIRECTORY messages DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/synod FILES_MATCHING PATTERN *.capnp PATTERN old_capnp EXCLUDE)
install(EXPORT synod NAMESPACE synod:: FILE synod-targets.cmake DESTINATION ${package_directory})
write_basic_package_version_file(${PROJECT_BINARY_DIR}/synod-config-version.cmake COMPATIBILITY SameMajorVersion)
install(FILES config/cmake/synod-config.cmake config/cmake/compiler.cmake config/cmake/synod-dependencies.cmake
  ${PROJECT_BINARY_DIR}/synod-config-version.cmake DESTINATION ${package_directory})
file(RELATIVE_PATH prefix_from_pkgconfig ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig ${CMAKE_INSTALL_PREFIX})
cmake_path(GET SYNOD_caf_core_LIBRARY PARENT_PATH caf_directory)
if(NOT SYNOD_CAPNP_COMPILES)
  install(DIRECTORY messages/old_capnp/ DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/synod-old-capnp) # No header of the library.
  set(old_capnp_option [[-isystem ${includedir}/synod-old-capnp]])
endif()
configure_file(config/cmake/synod.pc.in synod.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/synod.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

if(SYNOD_APPS)
  set(counter-dev_is "a whole cluster of a replicated counter in one process")
  set(counter-node_is "one node of a replicated counter")
  set(synod-bench_is "measure the throughput and latency of a Synod cluster")
  set(synod-ctl_is "inspect and administer a Synod cluster")
  set(synod-dev_is "a whole Synod cluster in one process")
  set(synod-node_is "one node of a Synod cluster")
  set(synod-sim_is "simulate Synod clusters under faults")
  set(synod-sqlite_is "convert between an SQLite file and a Synod backup")
  install(TARGETS ${programs} RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
  # The manual's table of contents lists the pages. They keep their directories, so that the links between them work.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS config/manual/README.md)
  file(READ config/manual/README.md contents)
  string(REGEX MATCHALL "[a-z./][^()# ]+\\.md" listed_pages "${contents}")
  list(TRANSFORM listed_pages PREPEND config/manual/)
  set(pictures start/web-ui.png developers/second-value.png developers/slow-acceptor.png explanations/speed.svg)
  list(TRANSFORM pictures PREPEND config/manual/)
  foreach(page ${listed_pages} config/manual/README.md ${pictures} config/debian/changelog)
    cmake_path(NORMAL_PATH page)
    cmake_path(GET page PARENT_PATH directory)
    install(FILES ${page} DESTINATION ${CMAKE_INSTALL_DOCDIR}/${directory})
  endforeach()
  install(DIRECTORY config/clusters config/container config/helm config/monitoring DESTINATION ${CMAKE_INSTALL_DOCDIR}/config)
  install(DIRECTORY apps/examples DESTINATION ${CMAKE_INSTALL_DATADIR}/synod PATTERN .clang-format EXCLUDE PATTERN build EXCLUDE)

  # Man pages are generated from --help.
  find_program(HELP2MAN help2man)
  if(HELP2MAN)
    foreach(program ${programs})
      set(page ${PROJECT_BINARY_DIR}/man/${program}.1)
      add_custom_command(OUTPUT ${page} DEPENDS ${program} VERBATIM
        COMMAND ${CMAKE_COMMAND} -E make_directory ${PROJECT_BINARY_DIR}/man
        COMMAND ${HELP2MAN} --no-info --name=${${program}_is} --output=${page} $<TARGET_FILE:${program}>)
      list(APPEND pages ${page})
    endforeach()
    add_custom_target(man ALL DEPENDS ${pages})
    add_dependencies(installed-files man)
    install(FILES ${pages} DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
  else()
    message(STATUS "skipping man pages: help2man is missing (config/scripts/install-packages installs it)")
  endif()

  # The package targets the Debian release on which it is built.
  set(CPACK_GENERATOR DEB)
  set(CPACK_PACKAGE_NAME synod)
  set(CPACK_PACKAGE_CONTACT "Synod's maintainers <maintainers@synod.invalid>")
  set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "replicated store for Redis clients, and Paxos library for C++")
  set(CPACK_DEBIAN_PACKAGE_DESCRIPTION "Synod is a replicated state machine that implements the paper Paxos Made
Moderately Complex. Its nodes serve Redis clients with linearizable reads
and writes. The package contains the programs, the systemd services, and the
library for other state machines.")
  set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
  set(CPACK_STRIP_FILES ON)
  set(CPACK_SYNOD_SOURCE ${PROJECT_SOURCE_DIR})
  set(CPACK_PRE_BUILD_SCRIPTS ${PROJECT_SOURCE_DIR}/config/cmake/optimized-node.cmake ${PROJECT_SOURCE_DIR}/config/cmake/complete-deb.cmake)
  set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
  set(CPACK_DEBIAN_PACKAGE_SECTION database)
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
  set(CPACK_DEBIAN_PACKAGE_DEPENDS passwd) # groupadd, useradd
  # Packages for building programs with the library, except the toolchain, and a command-line client.
  set(CPACK_DEBIAN_PACKAGE_SUGGESTS "binutils, libabsl-dev, libboost-context-dev, libc6-dev, libcaf-dev, libcapnp-dev, libhiredis-dev, libmpfr-dev, libspdlog-dev, libsqlite3-dev, libssl-dev, libtomlplusplus-dev, liburing-dev, libuv1-dev, libxxhash-dev, make, pkg-config, redis-tools")
  set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
    ${PROJECT_SOURCE_DIR}/config/debian/postinst ${PROJECT_SOURCE_DIR}/config/debian/prerm ${PROJECT_SOURCE_DIR}/config/debian/postrm)
  set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
  include(CPack)
endif()
