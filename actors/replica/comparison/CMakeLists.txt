synod_sources(synod
  comparison_service.cpp
  failure_counts.cpp
  state_comparison.cpp
)
