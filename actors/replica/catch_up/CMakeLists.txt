synod_sources(synod
  catch_up.cpp
  learner.cpp
)
