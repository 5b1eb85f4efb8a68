// The replicated state of the server: a routing table, whose routes may end with a session.
#pragma once

#include <synod/synod.hpp>

#include <expected>
#include <map>
#include <set>

namespace routes {

struct put {
  std::string key, target;
  std::string session{}; ///< empty: the route stays
};
struct erase {
  std::string key;
};
struct find {
  std::string key;
};
/// Opens or renews a session.
struct keep_alive {
  std::string session;
  uint32_t ttl_ms;
};

enum class refusal : uint8_t { target_too_long, table_full, unknown_session };
using outcome = std::expected<void, refusal>;

class table {
public:
  static constexpr size_t max_entries = 100'000, max_target_bytes = 4096;

  outcome apply(const put& x) {
    if (x.target.size() > max_target_bytes)
      return std::unexpected{refusal::target_too_long};
    if (routes_.size() >= max_entries && !routes_.contains(x.key))
      return std::unexpected{refusal::table_full};
    if (!x.session.empty() && !sessions_.contains(x.session))
      return std::unexpected{refusal::unknown_session};
    remove(x.key);
    routes_[x.key] = {x.target, x.session};
    if (!x.session.empty())
      sessions_[x.session].keys.insert(x.key);
    return {};
  }
  outcome apply(const erase& x) {
    remove(x.key);
    return {};
  }
  outcome apply(const keep_alive& x, synod::step& step) {
    if (sessions_.size() >= max_entries && !sessions_.contains(x.session))
      return std::unexpected{refusal::table_full};
    auto& end = sessions_[x.session].end;
    ends_.erase({end, x.session});
    end = step.now - outages_ + std::chrono::milliseconds{x.ttl_ms};
    ends_.emplace(end, x.session);
    return {};
  }
  std::optional<std::string> query(const find& x) const {
    auto found = routes_.find(x.key);
    return found == routes_.end() ? std::nullopt : std::optional{found->second.target};
  }

  std::optional<synod::step::time> next_deadline() const {
    return ends_.empty() ? std::nullopt : std::optional{ends_.begin()->first + outages_};
  }
  void on_deadline(synod::step&) {
    auto ended = sessions_.extract(ends_.begin()->second);
    ends_.erase(ends_.begin());
    for (auto& key : ended.mapped().keys)
      routes_.erase(key);
  }
  /// No client could renew its session meanwhile.
  void on_outage(std::chrono::milliseconds length, synod::step&) { outages_ += length; }

private:
  struct route {
    std::string target, session;
  };
  struct session {
    synod::step::time end;
    std::set<std::string> keys;
  };

  void remove(const std::string& key) {
    if (auto old = routes_.extract(key); old && !old.mapped().session.empty())
      sessions_[old.mapped().session].keys.erase(key);
  }

  std::map<std::string, route> routes_;
  std::map<std::string, session> sessions_;
  std::set<std::pair<synod::step::time, std::string>> ends_;
  std::chrono::milliseconds outages_{0}; // The ends of sessions count on a clock that omits this time.

public:
  SYNOD_FIELDS(routes_, sessions_, ends_, outages_);
};

inline auto machine() {
  return synod::machine<table>("routes").command<put>("put").command<erase>("erase").command<find>("find").command<keep_alive>(
    "keep-alive");
}

} // namespace routes
