synod_sources(synod_simulation
  change_command.cpp
  clones.cpp
  nemesis.cpp
  nemesis_copies.cpp
  nemesis_members.cpp
  upgrades.cpp
)
