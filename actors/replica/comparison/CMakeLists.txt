synod_sources(synod
  comparison_service.cpp
  state_comparison.cpp
)
