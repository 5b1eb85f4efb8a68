synod_sources(synod
  state_comparison.cpp
)
