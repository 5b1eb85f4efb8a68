// The words in which scenarios are written.
#pragma once

#include "synod/apps/simulation/faults/change_command.hpp"
#include "synod/apps/simulation/faults/clones.hpp"
#include "synod/apps/simulation/hosts/simulated_cluster.hpp"
#include "synod/apps/simulation/hosts/simulated_restore.hpp"
#include "synod/apps/simulation/scenarios/scripted_client.hpp"

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace synod::simulation {

/// Returns a SET in the array form, because an inline command is limited to 64 KiB.
std::string set_command(const std::string& key, size_t value_bytes);

/// Lets a scenario send Redis commands, inject faults and check claims. Virtual time passes only in functions that wait. A false
/// claim or a broken invariant ends the script at once.
class scripted_cluster {
public:
  using node = uint32_t;    ///< the index of a host; a is 0
  using request = uint64_t; ///< a command in flight

  /// For waits about which a scenario claims nothing.
  static constexpr std::chrono::seconds patience{10};

  explicit scripted_cluster(simulated_cluster& world);

  /// For the rare story that needs the network or the timeline directly.
  run_context& context;

  /// Starts all nodes, waits until each has served a write, and runs the script. Then follows the interventions.
  void play(void (*script)(scripted_cluster&));

  // -- observing ----------------------------------------------------------------

  struct assignment {
    node leader, passive, other_passive;
  };
  /// Waits until exactly one leader is active. Returns the nodes by their role.
  assignment nodes();
  /// Returns how many ballots have been used in a p1a since the script started.
  size_t elections() const { return ballots_.size() - earlier_elections_; }
  /// Returns the bytes of all values that nodes have sent to each other since the script started.
  uint64_t value_bytes() const { return value_bytes_; }
  duration now() const { return world_.time.now(); }
  duration longest_wait() const { return longest_wait_; }
  void check(bool holds, const std::string& claim);
  /// Lets a viewer open the recording here, because the script has only prepared its story so far.
  void start_story();
  /// Adds two sentences to the recording, for a viewer: what happens, and why it matters.
  void narrate(const char* what, const char* why) { world_.tracer.note("narration", now(), "{} | {}", what, why); }
  /// If set, gets each message that a node sends.
  std::function<void(node from, const caf::message& content)> on_message;

  // -- waiting ------------------------------------------------------------------

  void wait(duration length);
  void wait_until(const std::string& what, duration limit, const std::function<bool()>& holds);
  /// Waits until the node sends a message of this `message_facts::kind`, such as "p2a". Openings of sessions do not count. The
  /// message is then in flight.
  void wait_until_sent(node from, const std::string& kind);

  // -- commands -----------------------------------------------------------------

  /// Returns the participant of the network from which commands come.
  uint32_t client_index() const { return static_cast<uint32_t>(world_.hosts.size()); }
  /// Sends an inline command on a new connection.
  request send(node to, const std::string& command);
  /// Like `send`, but the client reads no reply.
  void send_without_reading(node to, const std::string& commands) {
    world_.connections->slow_down(send(to, commands), std::chrono::hours{1});
  }
  /// Waits for the reply, and returns it as text. `limit` counts from the `send`. The connection stays open.
  std::string await_reply(request sent, duration limit = patience);
  /// Waits for the reply like `await_reply`, and then closes the connection.
  std::string reply_to(request sent, duration limit = patience);
  /// Waits for the reply like `await_reply`, and then sends another command on the same connection.
  void send_next(request sent, const std::string& command, duration limit = patience);
  /// Closes the connection, as a client does after its timeout.
  void give_up(request sent) { world_.connections->close(sent); }
  /// Closes only the client's sending side. A gateway cannot distinguish this from an orderly close.
  void end_input(request sent) { world_.connections->end_writing(sent); }
  /// Returns all bytes that the gateway has sent so far.
  const std::string& received(request sent) const { return client_.at(sent).received; }
  /// Waits until the gateway closes the connection. Returns all bytes that it has sent.
  std::string all_replies_to(request sent, duration limit = patience);
  /// Sends a command, and checks that the reply starts with `expected`.
  void expect(node at, const std::string& command, const std::string& expected, duration limit = patience);

  // -- faults -------------------------------------------------------------------

  simulated_host& host(node index);
  void kill(node victim) { stop(victim, simulated_host::stop_mode::kill); }
  void cut_power(node victim) { stop(victim, simulated_host::stop_mode::power); }
  /// Stops a node as SIGTERM does.
  void terminate(node victim);
  void start(node stopped);
  void freeze(node victim);
  /// Lets a leader start an election, even if move-leader would refuse its node.
  void start_election(node candidate);
  /// These three functions affect both directions. With `holds`, the messages are not lost, and arrive after the repair.
  void cut(node a, node b, bool holds = false);
  void repair(node a, node b);
  void reset_connection(node a, node b) { world_.net->reset(a, b); }
  void set_latency(duration one_way);
  void set_latency(node a, node b, duration one_way) {
    world_.net->between(a, b).latency = world_.net->between(b, a).latency = one_way;
  }
  /// Limits each link between nodes. 0 means unlimited.
  void set_bandwidth(uint64_t bytes_per_second);
  /// Limits what each node sends to all other nodes together.
  void set_uplinks(uint64_t bytes_per_second);
  /// Makes a command take virtual time on every replica.
  void slow_down(invariants::slow_command command) { world_.checks->slow = std::move(command); }

  // -- operating (scripted_operator.cpp) -----------------------------------------

  /// Starts an idle host and waits for its roles. The node gets the host's name, or else the name of `predecessor`.
  node join();
  node join_as(node predecessor, bool takes_address);

  /// Starts a command of synod-ctl (see `change_command::run`). Dropping the result interrupts the command.
  std::shared_ptr<change_command> start_ctl(const std::string& words, std::optional<node> asked = {});

  /// Runs a command of synod-ctl, and checks that it succeeds.
  void ctl(const std::string& words, duration limit = patience);

  /// Runs a command of synod-ctl, and checks that it fails with an error that contains `reason`.
  void ctl_fails(const std::string& words, const std::string& reason);

  /// Requests a snapshot on all replicas, as synod-ctl compare-states does. Returns a slot that precedes the snapshot's slot_out.
  slot_number request_comparison(node asked);

  /// Returns the node's reply to a status request.
  message<schema::NodeStatus> status(node at);

  /// Returns what /readyz reports: "ok", or the reason.
  std::string readiness(node at, bool for_writes = false);

  /// Returns "yes" if synod-ctl ok-to-stop succeeds, or else its reason.
  std::string ok_to_stop(node victim);

  /// Returns the node actor's problems, refusals and missing connections, one in each line.
  std::string problems(node at);

  /// Starts a further host on a copy of the node's disk.
  node clone(node original, clone_file kind);

  /// Kills the node and puts a copy of its disk back. The checks then require that the node never takes part.
  void roll_back(node victim, const simulated_disk::image& copy);

  /// Runs synod-ctl restore with copies of disks.
  simulated_restore restore(const std::vector<simulated_disk::image>& survivors, bool past_gaps) {
    return {world_.context, survivors, past_gaps, true};
  }

  /// Checks that the restore has succeeded, and starts its node on a further host.
  node start(const simulated_restore& restored);

  /// Stops checking invariants, because the story breaks an assumption of Paxos.
  void allow_lost_writes() { world_.checks->suspend(); }

  /// Stops checking invariants, because the story has a state machine that is not deterministic.
  void allow_different_states() { world_.checks->suspend(); }

private:
  simulated_host& idle_host(const std::vector<std::unique_ptr<simulated_host>>& among);

  struct script_ended {};

  void run_script(void (*script)(scripted_cluster&));
  bool run_until(duration end, const std::function<bool()>& done);
  void stop(node victim, simulated_host::stop_mode how);
  void on_send(node from, const caf::message& content);

  // scripted_interventions.cpp
  const intervention* next_intervention() const;
  void plan_loss();
  bool is_due() const;
  bool is_taken_over() const;
  void end_if_taken_over() const;
  void start_branch();
  void follow_interventions();
  void apply(const intervention& next);

  simulated_cluster& world_;
  scripted_client client_{world_};
  std::optional<std::pair<node, std::string>> awaited_; // by `wait_until_sent`
  std::set<ballot> ballots_;
  size_t earlier_elections_ = 0;
  duration longest_wait_{0};
  uint64_t value_bytes_ = 0;
  size_t actions_ = 0;                    // that have taken effect
  bool is_in_script_ = false;             // the script's own code runs, and no step of the cluster
  std::optional<duration> intervened_at_; // the latest time
};

} // namespace synod::simulation
