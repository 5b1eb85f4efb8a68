// The connection between a typed client and the actor that talks to the replicas.
#pragma once

#include "synod/apps/library/future.hpp"
#include "synod/apps/library/tenure.hpp"
#include "synod/messages/position.hpp"

namespace synod {

/// The limits of a client.
struct client_options {
  std::chrono::milliseconds timeout{30'000}; ///< for calls without their own
  size_t max_calls = 64u << 10;              ///< without a reply; a further call fails with `not_performed`
  size_t max_bytes = 16u << 20;              ///< the same for the size of these calls; at most 16 MiB
  /// Writes that are sent at a time, or fewer if they are slow; further ones wait. Replicas keep 1 MiB of each client's latest
  /// results, and count 512 further bytes for each. A call whose result is no longer kept after a failover gets
  /// `outcome_unknown`.
  size_t max_in_flight = 1024;
};

/// \cond
struct call_request {
  enum class kind : uint8_t { write, read, subscribe };

  kind what;
  std::vector<std::string> words{};
  std::optional<std::chrono::milliseconds> timeout{}; // `nullopt`: the client's default
  position after{};                                   // for `subscribe`; a local read waits for it
  bool continues = false;
  std::shared_ptr<const tenure> fence{}; // if set, the call ends with this tenure
};

/// The reply to `subscribe` has the packed notifications as its text, and the next position as its element. Its integer is 1 if
/// the position is ahead of the replica.
class call_backend {
public:
  using singleton_function = std::function<void(tenure&)>;

  virtual ~call_backend() = default;
  virtual std::shared_ptr<call_state> submit(call_request request) = 0;
  /// `owner` keeps this backend alive.
  virtual running_singleton start_singleton(std::shared_ptr<call_backend> owner, std::string name, singleton_options options,
                                            singleton_function run) = 0;
};

/// Returns the reply, or throws the exception for an error reply.
const reply_value& unless_error(const reply_value& reply);
/// \endcond

} // namespace synod
