synod_sources(synod_simulation
  message_facts.cpp
  page.cpp
  recorder.cpp
  recorder_roles.cpp
)
target_link_libraries(synod_simulation PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)

# Each file of the page becomes a string literal, so the programs need no files at run time.
set(page_files index.html style.css cluster.js diagram.js inspector.js main.js markup.js recording.js slots.js story.js timeline.js)
set(literals "")
foreach(name IN LISTS page_files)
  file(READ page/${name} content)
  string(APPEND literals "{\"${name}\", R\"synod_page(${content})synod_page\"},\n")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${name})
endforeach()
file(CONFIGURE OUTPUT page_files.inc CONTENT "@literals@" @ONLY)
target_include_directories(synod_simulation PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
