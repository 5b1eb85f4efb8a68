// The shared memory of a simulated host.
#pragma once

#include "synod/actors/role/running/operation_tracker.hpp"

#include <cstring>
#include <map>

namespace synod::simulation {

/// The pages outlast a kill, but no power cut.
class simulated_pages final : public shared_pages {
public:
  /// Hosts need different values of `index`, because a copy of a data directory has a token of another host.
  explicit simulated_pages(uint32_t index) : last_token_{uint64_t{index} << 32} {}

  caf::expected<named_page> create(uint64_t) override {
    ++last_token_;
    return named_page{last_token_, pages_[last_token_] = std::make_shared<operation_page>()};
  }
  std::shared_ptr<const operation_page> find(uint64_t token) override {
    return pages_.contains(token) ? pages_.at(token) : nullptr;
  }
  bool exists(uint64_t token) override { return pages_.contains(token); }
  uint64_t boot_id() override { return boots_; }
  void remove(uint64_t token) override { pages_.erase(token); }

  /// Keeps the present content. The roles of a killed process still run for a moment.
  void detach() {
    for (auto& [token, page] : pages_) {
      auto copy = std::make_shared<operation_page>();
      std::memcpy(static_cast<void*>(copy.get()), page.get(), sizeof *page);
      page = std::move(copy);
    }
  }
  /// Returns whether the death of the process would count as an interruption of its running operation.
  bool would_blame(node_id owner) const {
    auto newest = pages_.find(last_token_);
    if (newest == pages_.end() || newest->second->frozen != frontier_note::words{})
      return false;
    auto before = frontier_note::decode(newest->second->inherited, owner).interrupted;
    auto after = operation_tracker::note_in(*newest->second, owner).value_or(frontier_note{}).interrupted;
    return before && after && after->attempts > before->attempts;
  }
  /// Loses all pages, as a restart of the kernel does.
  void clear() {
    pages_.clear();
    ++boots_;
  }

private:
  std::map<uint64_t, std::shared_ptr<operation_page>> pages_;
  uint64_t last_token_;
  uint64_t boots_ = last_token_ + 1;
};

} // namespace synod::simulation
