// Runs the real restore on copies of simulated disks.
#pragma once

#include "synod/apps/library/restore/survivors.hpp"
#include "synod/apps/simulation/hosts/simulated_host.hpp"

#include <span>

namespace synod::simulation {

/// Does what `synod-ctl restore` does with surviving data directories. The new cluster's node has an address of its own, so the
/// old nodes may continue to run.
class simulated_restore {
public:
  /// The directory of `survivors[i]` is called /i/data. The new node has the Paxos roles, and a gateway if `has_gateway` is set.
  simulated_restore(const run_context& context, std::span<const simulated_disk::image> survivors, bool past_gaps,
                    bool has_gateway);

  /// Starts the new node on a host for clones. Requires that the restore has succeeded.
  void start_on(simulated_host& host) const;

  bool has_gap(restore_gap::kind what) const;

  restore_report report;
  std::optional<std::string> refusal; ///< the error of the restore
  simulated_disk::image created;

private:
  std::shared_ptr<const cluster> file_;
  std::optional<orders_release> release_;
};

/// Flips one bit of the first occurrence of `text` in an acceptor's log. Returns false if the log lacks the text.
bool damage_log(simulated_disk::image& files, std::string_view text);

} // namespace synod::simulation
