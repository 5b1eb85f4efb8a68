synod_sources(synod
  held_reads.cpp
  read_rounds.cpp
  read_service.cpp
)
