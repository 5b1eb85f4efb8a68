// Simulated programs that read at their own node.
#pragma once

#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/simulation/hosts/simulated_host.hpp"

#include <map>

namespace synod::simulation {

/// Gives each process that starts from now on the library's client for local reads, and reads there every few milliseconds.
/// Fails the check "local reads" unless each result:
///
/// - has the value of the real history at its position;
/// - has every slot that was chosen more than its age ago, by its host's clock;
/// - is at least as late as all results that its host had when the read started, also those of earlier processes.
///
/// The replies to a user's workload may depend on the present time, so only their positions are checked.
class local_readers {
public:
  struct outcome {
    std::optional<std::chrono::milliseconds> age{}; ///< `nullopt` if the read has failed
    std::string text{};                             ///< the reply, or the error
  };

  /// `read` is the command of all reads.
  local_readers(run_context& context, std::vector<std::string> read);
  ~local_readers();
  local_readers(const local_readers&) = delete;
  local_readers& operator=(const local_readers&) = delete;

  /// Returns the outcome of the host's latest completed read.
  const outcome& latest(uint32_t host) { return readers_[host].latest; }

private:
  struct reader {
    std::shared_ptr<call_queue> queue{};
    slot_number slot_out = 0; // the highest of all results
    outcome latest{};
  };
  /// The state before a slot.
  struct past_state {
    std::string reply;
    std::vector<duration> since; // by host: the time of its boot clock when all earlier slots were chosen
  };

  void record_state();
  void read_everywhere();
  void read_at(simulated_host& host);
  void check(const simulated_host& host, const reply_value& result, slot_number earlier_slot_out);

  run_context& context_;
  std::vector<std::string> read_;
  random_stream random_{context_.drawn.options.seed, "local readers"};
  std::map<uint32_t, reader> readers_;                        // by host
  std::map<slot_number, past_state> history_;                 // by slot_out
  std::shared_ptr<bool> lifetime_ = std::make_shared<bool>(); // Timers and calls may outlive this object.
};

} // namespace synod::simulation
