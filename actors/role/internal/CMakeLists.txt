synod_sources(synod
  durable_message.cpp
  message_description.cpp
  message_types.cpp
  record.cpp
  record_window.cpp
  slot_description.cpp
)
