#include "synod/actors/transport/cluster_keys.hpp"

#include <algorithm>

namespace synod {

cluster_keys::cluster_keys(const cluster& config)
  : cluster_name_{config.name}, are_secret_{!config.secrets.empty() || config.node_tls.has_value()} {
  replace(are_secret_ ? config.secrets : std::vector<std::string>{""});
}

std::optional<cluster_keys::key> cluster_keys::first() const {
  std::lock_guard guard{mutex_};
  return keys_.empty() ? std::nullopt : std::optional{keys_.front()};
}

std::optional<cluster_keys::key> cluster_keys::find(std::string_view id) const {
  std::lock_guard guard{mutex_};
  auto match = std::find_if(keys_.begin(), keys_.end(), [&](auto& key) { return key.id == id; });
  return match == keys_.end() ? std::nullopt : std::optional{*match};
}

std::vector<std::string> cluster_keys::ids() const {
  std::lock_guard guard{mutex_};
  std::vector<std::string> all;
  all.reserve(keys_.size());
  for (auto& known : keys_)
    all.push_back(known.id);
  return all;
}

void cluster_keys::replace(const std::vector<std::string>& secrets) {
  constexpr size_t id_digits = 16;
  std::vector<key> derived;
  for (auto& secret : secrets) {
    auto source = secret + '\n' + cluster_name_;
    derived.push_back(
      {hmac_sha256("Synod link key", source), to_hex(hmac_sha256("Synod link key id", source)).substr(0, id_digits)});
  }
  std::lock_guard guard{mutex_};
  keys_ = std::move(derived);
}

tls_context cluster_keys::certificates() const {
  std::lock_guard guard{mutex_};
  return certificates_;
}

void cluster_keys::replace_certificates(tls_context context) {
  std::lock_guard guard{mutex_};
  certificates_ = std::move(context);
}

} // namespace synod
