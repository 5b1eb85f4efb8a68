synod_sources(synod
  metrics_text.cpp
  monitor.cpp
  monitor_page.cpp
  page.cpp
  server.cpp
)

# Each file of the page becomes a string literal, so the programs need no files at run time.
set(page_files index.html style.css cluster.js controls.js diagram.js health.js inspector.js main.js markup.js recording.js slots.js
  sources.js story.js timeline.js)
set(literals "")
foreach(name IN LISTS page_files)
  file(READ page/${name} content)
  string(APPEND literals "{\"${name}\", R\"synod_page(${content})synod_page\"},\n")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page/${name})
endforeach()
file(CONFIGURE OUTPUT generated/page_files.inc CONTENT "@literals@" @ONLY)
target_include_directories(synod PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)
