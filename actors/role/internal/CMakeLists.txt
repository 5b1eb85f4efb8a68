synod_sources(synod
  durable_message.cpp
  message_description.cpp
  record.cpp
  record_window.cpp
)
synod_cold_sources(setup synod
  layout.cpp
  message_types.cpp
  slot_description.cpp
)
