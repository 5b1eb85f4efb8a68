// The part of the node actor that connects to peers and decides whether to accept them.
#pragma once

#include "synod/actors/node/actor/node_members.hpp"
#include "synod/actors/node/links/hello_exchange.hpp"
#include "synod/actors/role/diagnostics/check_invariant.hpp"

namespace synod {

/// Connects to other nodes, and exchanges hellos with them. `link_table` decides when and where to connect, and `hello_exchange`
/// which peers to accept.
///
/// The hello has two steps: the nodes check each other, then exchange their role handles. After learning a data directory or a
/// configuration, a node repeats step 1 with all peers. They learn it too, or disconnect if it conflicts with what they know.
///
/// A clone is a process on a copy of a member's data directory. Three rules keep it away from the real cluster:
/// - A node that has moved connects only to the addresses in its cluster file, and to those that were decided after its move.
/// - A node believes a member only if it has connected to that process itself, or the process announces the right address.
/// - A second process never replaces a connected one that answers within a second.
class node_links : node_part {
public:
  using handle = caf::strong_actor_ptr;
  using handles = std::vector<handle>;
  using hello_promise = caf::typed_response_promise<message<schema::Hello>, handles>;

  struct callbacks {
    std::function<void(const peer&)> on_peer;         ///< a role of another node has become reachable or unreachable
    std::function<bool(const configurations&)> learn; ///< a peer has reported these; returns whether they were new
  };

  /// Creates the connectors. Each needs a thread, so a failure prevents the node from starting.
  node_links(node_actor::base& actor, const node_actor_options& options, const node_members& members, callbacks owner);

  const link_table& table() const { return links_; }
  /// Returns the reply to `get_atom`.
  message<schema::Hello> describing(schema::Health::Reader health) const {
    return hello_.describing(health, members_.known().is_self_sufficient());
  }

  void send_to_peers(const auto&... content) const {
    for (auto& [other, link] : links_.all())
      if (link.connection()) {
        check_invariant(!is_voting_copy_, "links", "an older copy is connected to node {}", link.name);
        actor_.send(caf::actor_cast<node_actor>(link.connection()->actor), content...);
      }
  }

  void start();
  void stop();
  void connect(node_id other);
  /// Connects to a peer that normally connects to this node. This node may have been removed, or the peer may have a wrong
  /// address.
  void connect_instead(node_id other);
  /// Call it after the node has learned these later configurations.
  void on_configurations(const configurations& learned);
  hello_promise on_hello(const message<schema::Hello>& hello, const handles& roles);
  /// Returns false if the actor that has stopped is no connected peer.
  bool on_down(const caf::down_msg& down);
  void on_progress_of_peer(schema::Performed::Reader reported);
  void on_last_record(schema::LastRecord::Reader reported);
  /// Sends the current configurations and identities to all connected peers.
  void repeat_hellos();

  // Call these five every second.
  void forget_unneeded();
  void connect_to_absent();
  void search_members();
  void send_record_number();
  void store_record_numbers();

private:
  // connecting
  void update_links();
  void connect_later(node_id other);
  void abandon_attempt(node_id other);
  bool link_up(const handle& actor, schema::Hello::Reader hello, const handles& roles);
  void link_down(node_id other, const std::string& why);

  // searching for members
  void on_search_reply(schema::Hello::Reader hello);

  // sending hellos
  void start_hello(node_id other, const handle& to);
  void exchange_roles(node_id other, const handle& to);
  void send_hello(node_id other, const handle& to, const message<schema::Hello>& hello, const handles& roles,
                  std::function<void(const message<schema::Hello>&, const handles&)> then);
  std::optional<std::string> check_reply(node_id other, const handle& from, schema::Hello::Reader hello);
  void disconnect(node_id other, const handle& from, schema::Hello::Reader reply, const std::string& why);
  void send_refusal(const handle& to, const std::string& why);

  // receiving hellos
  void answer(const message<schema::Hello>& hello, const handles& roles, const handle& from, hello_promise promise);
  void reject(schema::Hello::Reader hello, const handle& from, const std::string& why, hello_promise promise);

  // examining hellos
  std::optional<std::string> check_address(schema::Hello::Reader hello) const;
  std::optional<std::string> check(schema::Hello::Reader hello) const;
  std::optional<std::string> examine(schema::Hello::Reader hello, const handle& from);
  void note_other_cluster(schema::Hello::Reader hello);
  std::string exit_as_second_cluster(schema::Hello::Reader hello);
  void exit_as_older_copy(const std::string& witness, const handle& from, directory_history::start missing);
  void take_evidence(schema::Hello::Reader hello);
  void store_identities(std::function<void()> then, std::function<void()> otherwise = [] {});
  message<schema::Hello> accepting() const;
  handles role_handles() const;

  const node_members& members_;
  callbacks owner_;
  hello_exchange hello_;
  link_table links_;
  bool is_starting_ = true;                // until the first tick
  bool has_met_member_ = false;            // a member has been connected since this start
  bool is_searching_ = false;              // a request of `search_members` is in flight
  bool is_voting_copy_ = false;            // this node has taken part with an older copy, so it notifies its peers and exits
  bool is_storing_record_numbers_ = false; // the durable records of other nodes are being written
  uint64_t submitted_revision_ = 0;        // of the identities in the latest disk job of `store_identities`
};

} // namespace synod
