// Checks that values are not sent again only because they are slow.
#pragma once

#include "synod/actors/simulation/hosts/simulated_host.hpp"

#include <map>
#include <set>
#include <tuple>

namespace synod::simulation {

/// The check "traffic". A pvalue crosses a connection once for each purpose and ballot, and once more for each request of a
/// receiver. If all faults are harmless, an acceptor has no reason for such a request. The total of all values must then also
/// stay below 1.5 times the necessary bytes: one copy of each slot for each node, and one of each forwarded request and snapshot.
class traffic_check {
public:
  explicit traffic_check(run_context& context) : context_{context} {}

  void on_send(const network::transmission& sent);
  void on_arrival(const caf::message& content);
  /// Call when the faults stop.
  void check_total();

private:
  /// Names a value that one node needs: its receiver, its kind and a number.
  using delivery = std::tuple<uint32_t, char, uint64_t>;

  struct requests {
    unsigned count = 0;
    std::optional<uint32_t> latest; // the copy that was requested, or the proposer that was named
  };

  void on_pvalue(const network::transmission& sent);
  void on_resend(const network::transmission& sent, schema::Reminder::Reader reminder);
  void count(const delivery& value, uint64_t bytes, uint64_t sent_bytes);
  void count_pvalues(uint32_t to, capnp::List<capnp::Data>::Reader encoded);

  run_context& context_;
  std::map<std::tuple<uint32_t, uint32_t, uint64_t, uint64_t>, unsigned> copies_; // by link, connection and content
  std::map<std::tuple<uint32_t, uint32_t, slot_number>, requests> resends_;       // by link and slot
  std::vector<std::pair<slot_number, slot_number>> repeated_ranges_;              // of DecideAgain
  std::set<delivery> deliveries_;
  uint64_t necessary_bytes_ = 0;
  uint64_t sent_bytes_ = 0;
};

} // namespace synod::simulation
