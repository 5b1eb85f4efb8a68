// Decides how long a link with certificates may stay open.
#pragma once

#include "synod/actors/transport/certificates.hpp"
#include "synod/actors/transport/cluster_keys.hpp"

namespace synod {

/// Ends a link when the other side's certificate expires, is revoked, or loses its authority.
///
/// A link between nodes also ends at a random time within `max_renewal_delay` after this node has got a new certificate.
/// Otherwise all its links would end together when the old one expires, which would cause an election.
class certificate_watch {
public:
  static constexpr std::chrono::seconds max_renewal_delay{30};

  /// `connection` has completed its handshake, and must outlive this object.
  certificate_watch(std::shared_ptr<const cluster_keys> keys, tls_stream& connection, bool is_between_nodes);

  /// Returns why the link must end, or `nullopt`. Costs a verification only after the certificates were reloaded.
  std::optional<std::string> operator()();

private:
  std::shared_ptr<const cluster_keys> keys_;
  tls_stream* connection_;
  bool is_between_nodes_;
  tls_context verified_with_;
  std::chrono::sys_seconds expiry_;
  std::optional<std::chrono::steady_clock::time_point> renewal_;
};

} // namespace synod
