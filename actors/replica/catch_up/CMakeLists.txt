synod_sources(synod
  catch_up.cpp
  reported_votes.cpp
)
