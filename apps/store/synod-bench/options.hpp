// The options of synod-bench.
#pragma once

#include "synod/actors/transport/tls_stream.hpp"

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace synod::bench {

struct options {
  struct endpoint {
    std::string host;
    std::string port;
    std::string name() const { return (host.contains(':') ? '[' + host + ']' : host) + ':' + port; }
  };

  std::vector<endpoint> targets; ///< connections are spread evenly over them
  tls_context tls;               ///< null: plain text
  std::string user = "default";
  std::string password;  ///< empty: connections do not log in
  uint32_t clients = 50; ///< connections
  uint32_t pipeline = 1; ///< maximum commands in flight on each connection
  bool waits = false;    ///< WAIT 1 follows each write or pipeline
  double rate = 0;       ///< total commands per second; 0: unlimited
  std::optional<uint64_t> requests;
  std::chrono::duration<double> duration{10}; ///< applies if `requests` is not set
  std::chrono::duration<double> warm_up{1};   ///< not measured
  bool fill = false;                          ///< writes each key once before anything is measured

  unsigned reads_percent = 0;
  uint64_t keys = 100'000;
  double skew = 0; ///< theta of the zipfian key distribution, below 1; 0: uniform
  size_t min_value_bytes = 64;
  size_t max_value_bytes = 64;
  uint64_t seed = 1;

  static constexpr uint32_t max_clients = 10'000;
  static constexpr uint32_t max_pipeline = 10'000;
  static constexpr uint64_t max_keys = 1'000'000'000;
  static constexpr size_t max_value = 8u << 20;
  static constexpr uint64_t max_bytes = 1u << 30; ///< total size of the values in flight
};

} // namespace synod::bench
