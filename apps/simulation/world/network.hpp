// The simulated network between processes.
#pragma once

#include "synod/apps/simulation/world/send_queue.hpp"
#include "synod/apps/simulation/world/timeline.hpp"
#include "synod/apps/simulation/world/trace.hpp"
#include "synod/apps/simulation/world/wire_copy.hpp"
#include "synod/messages/recent_blocks.hpp"

#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

namespace synod::simulation {

/// A process on the network: a node of the cluster or a client.
class participant {
public:
  struct role {
    std::string name;
    caf::actor handle;
    strand* on;
  };

  virtual ~participant() = default;
  virtual const std::string& name() const = 0;
  /// Returns whether the process is running.
  virtual bool alive() const = 0;
  virtual const std::vector<role>& roles() const = 0;
  /// Reports to a client that role `name` of `other` is reachable at `handle`, or unreachable if `handle` is null.
  virtual void on_peer(uint32_t /* other */, const std::string& /* name */, const caf::strong_actor_ptr& /* handle */) {}

  /// Returns whether the process is frozen, so that it sends no heartbeats.
  virtual bool is_paused() const { return false; }

  /// Returns whether the process runs on a wiped or copied data directory, so that the real nodes must refuse it.
  virtual bool is_impostor() const { return false; }
};

/// Simulates the connections between processes. A connection breaks when a process stops or a link is silent for too long, and
/// each end notices after its own delay. Node actors then call `connect`; clients are reconnected automatically. Each connection
/// has its own handles. There are two kinds of messages:
/// - Messages between the paper's roles need only fair links. They may be lost, delayed, duplicated and reordered.
/// - Messages of clients and of users' roles, and CAF's requests and responses, arrive in order and without loss while the
///   connection lasts. Pending requests fail when it breaks.
///
/// Where the bandwidth is limited, messages wait in the lanes of a `send_queue`, and a pvalue's second use has no size.
///
/// Each message between hosts must have registered types. Messages of users' roles are always serialized and read back, because
/// they may contain handles. Of Synod's own messages, the first `always_serialized` of each type and 1 % of the others are. Roles
/// of the same process also communicate through a link, which has no loss or delay.
class network {
public:
  static constexpr unsigned always_serialized = 10;

  /// The properties of one direction between two participants.
  struct link {
    duration latency{0};
    duration jitter{0};
    uint32_t drop_per_million = 0;
    uint32_t duplicate_per_million = 0;
    uint32_t reorder_per_million = 0;
    duration reorder_by{0};
    duration extra{0};
    uint64_t bytes_per_second = 0; // 0: unlimited
    // Internal state of the network:
    unsigned cuts = 0;
    bool holds = false; // during a cut, messages are held back instead of dropped
    uint64_t cut_number = 0;
    duration last_arrival{0};
    std::vector<std::function<void()>> held;
    send_queue queue;
    bool is_transmitting = false;
    recent_blocks pvalues;
  };

  /// The bandwidth that all links from one host to other hosts share.
  struct uplink {
    uint64_t bytes_per_second = 0; // 0: unlimited
    duration busy_until{0};        // internal state of the network
  };

  /// A message that a role passes to the network.
  struct transmission {
    uint32_t from, to;
    uint64_t connection; ///< increases whenever the two participants connect
    const caf::message& content;
    uint64_t value_bytes;  ///< of the parts that can be large; 0 if the link needs to send only the number of a pvalue
    bool is_for_learner;   ///< a replica passes a decision on to a user's role
    uint64_t role_session; ///< of a request from the client of a user's role; otherwise 0
  };

  using handle = caf::strong_actor_ptr;

  /// `all` has `nodes` hosts, then the clients, then `clones` further hosts to which no client connects automatically.
  network(timeline& time, trace& tracer, uint64_t seed, std::vector<participant*> all, size_t nodes, size_t clones = 0);
  ~network();

  link& between(uint32_t from, uint32_t to) { return links_[from * all_.size() + to]; }

  uplink& uplink_of(uint32_t host) { return uplinks_[host]; }

  size_t participants() const { return all_.size(); }

  /// Returns whether both directions work.
  bool passes(uint32_t a, uint32_t b) { return between(a, b).cuts == 0 && between(b, a).cuts == 0; }

  /// Connects a participant whose process has started with the clients, or a client with the nodes.
  void on_start(uint32_t index);

  /// Returns the handle through which other actors of the same process reach a role, so that the checks see their messages.
  handle local_handle(uint32_t index, const caf::actor& role);

  /// Opens a connection between two running hosts, and returns the handle of `published` for `from`. As in the real transport,
  /// an open connection is reused, and one that an end has lost is replaced.
  handle connect(uint32_t from, uint32_t to, const caf::actor& published);

  /// These three functions correspond to those of `remote_link`.
  static void close_of(const handle& actor);
  static bool is_gone(const handle& actor);
  static std::chrono::milliseconds silence_of(const handle& actor);
  /// How the peers of a stopped process lose their connections.
  enum class closing {
    orderly, ///< after the messages that have left the link's queue, unless they are reordered
    abrupt,  ///< promptly, and possibly before the last messages
    silent,  ///< by a timeout, because the host is down too
  };
  /// Disconnects a stopped process.
  void on_stop(uint32_t index, closing how);
  /// Blocks one direction. Cuts nest: each needs its own call of `repair`. See `link::holds`.
  void cut(uint32_t from, uint32_t to, bool holds);
  void repair(uint32_t from, uint32_t to);
  /// Breaks the connection between `a` and `b`. They reconnect later.
  void reset(uint32_t a, uint32_t b);

  uint64_t messages() const { return messages_; }
  uint64_t lost() const { return lost_; }

  /// Calls `arrive` after the link's delay, in order and without loss, like a TCP stream. A cut delays the call until the repair.
  void carry_bytes(uint32_t from, uint32_t to, std::function<void()> arrive);

  /// The size of a message in addition to its `value_bytes`. Runs that scale links down must scale it too.
  size_t small_message_bytes = 100;

  /// Called for every message of a role when it is sent and when it arrives.
  std::function<void(const transmission&)> on_send;
  std::function<void(uint32_t to, const caf::message&)> on_arrival;
  /// Called if a role of an impostor and a role of a real node exchange a message.
  std::function<void(uint32_t from, uint32_t to)> on_impostor_admitted;

  /// Called for each message that a node actor sends to another host. Mutants change the message. May be empty.
  std::function<void(caf::message&)> tamper;

  /// Called if a real link could not carry a message.
  std::function<void(const std::string& why)> on_unsendable;

private:
  friend class simulated_proxy;

  struct connection {
    uint32_t ends[2] = {0, 0};
    uint64_t number = 0; // incremented each time the connection is established
    bool up[2] = {false, false};
    bool reconnecting = false;
    duration last_arrival[2] = {};
    std::vector<caf::strong_actor_ptr> proxies[2]; // at each end: for the actors of the other end
    std::vector<std::string> announced;            // the roles that the client knows as reachable
  };

  /// A message in flight.
  struct packet {
    connection* via;
    uint64_t number; // of the connection
    int from;        // the sender's side: 0 or 1
    handle sender;   // a handle of the sending process
    handle receiver;
    caf::message_id id;
    caf::message content;
    bool in_order = false;
    link_lane lane = link_lane::background;
    size_t wire_bytes = 0;
    std::shared_ptr<const wire_copy> bytes{}; // null: `content` is delivered as it is
    steps::origin_ptr origin{};
  };

  connection& of(uint32_t a, uint32_t b);
  bool is_host(uint32_t index) const { return index < nodes_ || index >= all_.size() - clones_; }
  bool serves_client(const connection& conn) const { return conn.ends[0] < nodes_ && !is_host(conn.ends[1]); }
  void reconnect_later(connection& conn, duration pause);
  void establish(connection& conn);
  void disconnect_later(connection& conn, int side, duration after);
  void disconnect(connection& conn, int side);
  void close(connection& conn, int side);
  duration silence(const connection& conn, int side);
  handle proxy_for(connection& conn, int side, const handle& actor);
  handle as_seen_by(uint32_t viewer, uint32_t holder, handle actor);
  void report_exit(connection& conn, int side, const handle& actor, const handle& substitute);
  void on_strand_of(uint32_t index, const std::function<void()>& action);
  void record_link(void (steps::recorder::*set)(const std::string&, const std::string&, bool), uint32_t from, uint32_t to,
                   bool value);
  void record_loss(const packet& lost);
  void carry(packet packet);
  bool serialize(packet& packet, bool is_protocol);
  uint64_t count_value_bytes(link& direction, const caf::message& content);
  bool is_limited(uint32_t from, uint32_t to);
  void send(packet packet);
  void send_last(uint32_t from, uint32_t to, std::function<void()> arrive);
  void transmit(uint32_t from, uint32_t to);
  void propagate(packet packet);
  void arrive(const packet& packet);

  timeline& timeline_;
  trace& trace_;
  random_stream random_;
  random_stream sampling_;
  std::unordered_map<const std::type_info*, unsigned> serialized_; // by type, up to `always_serialized`
  std::vector<participant*> all_;
  size_t nodes_;
  size_t clones_;
  std::vector<link> links_;
  std::vector<uplink> uplinks_;
  std::vector<connection> connections_; // one for each pair i < j
  std::vector<connection> own_;         // a fault-free connection of each participant with itself
  uint64_t messages_ = 0;
  uint64_t lost_ = 0;
};

} // namespace synod::simulation
