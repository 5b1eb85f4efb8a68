synod_sources(synod
  aligned_arguments.cpp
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
