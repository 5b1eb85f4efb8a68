#include "synod/actors/transport/certificate_watch.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"

namespace synod {

certificate_watch::certificate_watch(std::shared_ptr<const cluster_keys> keys, tls_stream& connection, bool is_between_nodes)
  : keys_{std::move(keys)},
    connection_{&connection},
    is_between_nodes_{is_between_nodes},
    verified_with_{connection.context()},
    expiry_{expiry_of_peer(connection).value_or(std::chrono::sys_seconds::min())} {}

std::optional<std::string> certificate_watch::operator()() {
  auto now = std::chrono::steady_clock::now();
  if (auto present = keys_->certificates(); std::exchange(verified_with_, present) != present) {
    auto verified = verify_peer(*connection_, present);
    if (!verified)
      return "its certificate is no longer accepted: " + text_of(verified.error());
    expiry_ = *verified;
    constexpr uint64_t max_delay_ms = std::chrono::milliseconds{max_renewal_delay}.count();
    if (is_between_nodes_ && !renewal_ && has_other_certificate(present, *connection_))
      renewal_ = now + std::chrono::milliseconds{system_random() % max_delay_ms};
  }
  if (std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()) > expiry_)
    return "its certificate has expired";
  if (renewal_ && now >= *renewal_)
    return "the link reconnects with the new certificate of this node";
  return std::nullopt;
}

} // namespace synod
