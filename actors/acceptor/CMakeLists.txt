synod_sources(synod
  accepted.cpp
  acceptor.cpp
  acceptor_role.cpp
  pending_replies.cpp
)
add_subdirectory(log)
