#include "synod/apps/simulation/world/network.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/hosting/send_watch.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds min_silence{3000}; // until a peer counts as lost; models `link_socket::max_unacknowledged`
constexpr milliseconds max_silence{3700};

/// Returns whether this is a client message, which needs ordered and reliable delivery.
bool needs_order(const caf::message& content) {
  return content.match_elements<message<schema::Request>>() || content.match_elements<message<schema::Query>>()
         || content.match_elements<message<schema::Awaiting>>() || content.match_elements<message<schema::Probe>>()
         || content.match_elements<message<schema::Opened>>() || content.match_elements<message<schema::CommandReplies>>()
         || content.match_elements<message<schema::QueryReplies>>();
}

/// Returns the total size of the elements that have one of these types.
template <class... Schemas>
uint64_t bytes_of(const caf::message& content) {
  uint64_t bytes = 0;
  for (size_t i = 0; i < content.size(); ++i)
    if (auto* type = content.type(i).second)
      ((bytes += type == &typeid(message<Schemas>) ? content.get_as<message<Schemas>>(i).size_bytes() : 0), ...);
  return bytes;
}

duration time_for(uint64_t bytes, uint64_t bytes_per_second) {
  return duration{bytes_per_second == 0 ? 0 : static_cast<int64_t>(bytes * 1'000'000'000 / bytes_per_second)};
}

/// Returns the role of `process` that `actor` is, or null.
const participant::role* role_of(const participant& process, const caf::strong_actor_ptr& actor) {
  for (auto& role : process.roles())
    if (caf::actor_cast<caf::actor_control_block*>(role.handle) == actor.get())
      return &role;
  return nullptr;
}

std::string role_name(const participant& process, const caf::strong_actor_ptr& actor) {
  auto* role = role_of(process, actor);
  return role ? role->name : "?";
}

} // namespace

/// The proxy for an actor at the other end of one connection.
class simulated_proxy : public caf::monitorable_actor {
public:
  simulated_proxy(caf::actor_config& config, network& net, network::connection& connection, int side,
                  caf::strong_actor_ptr target)
    : caf::monitorable_actor{config}, network_{net}, connection_{connection}, side_{side}, target_{std::move(target)} {}

  static bool is_proxy(const caf::strong_actor_ptr& handle) {
    auto* actor = handle ? handle->get() : nullptr;
    return actor && typeid(*actor) == typeid(simulated_proxy);
  }
  static simulated_proxy& of(const caf::strong_actor_ptr& handle) { return *static_cast<simulated_proxy*>(handle->get()); }

  /// Returns the real actor, or null after `close`.
  const caf::strong_actor_ptr& target() const { return target_; }
  void close_connection() {
    if (target_ && connection_.ends[0] != connection_.ends[1])
      network_.close(connection_, side_);
  }

  duration silence() const { return network_.silence(connection_, side_); }

  uint32_t process_of_target() const { return connection_.ends[1 - side_]; }

  void enqueue(caf::mailbox_element_ptr what, caf::execution_unit*) override {
    send_watch::note(*what);
    if (what->sender && what->mid.is_request())
      requests_[{what->sender->id(), what->mid.response_id().integer_value()}] = what->sender;
    if (target_)
      network_.carry(
        {&connection_, connection_.number, side_, what->sender, target_, what->mid, what->move_content_to_message()});
    else
      refuse_requests();
  }

  void forget_request(caf::actor_id sender, caf::message_id id) { requests_.erase({sender, id.integer_value()}); }

  /// Fails the pending requests and notifies the monitors.
  void close(caf::error reason = caf::exit_reason::remote_link_unreachable) {
    target_ = nullptr;
    refuse_requests();
    cleanup(std::move(reason), nullptr);
  }

private:
  void refuse_requests() {
    for (auto& [request, sender] : std::exchange(requests_, {}))
      sender->enqueue(nullptr, caf::message_id{request.second}, caf::make_message(caf::error{caf::sec::request_receiver_down}),
                      nullptr);
  }

  network& network_;
  network::connection& connection_;
  int side_;
  caf::strong_actor_ptr target_;
  std::map<std::pair<caf::actor_id, uint64_t>, caf::strong_actor_ptr> requests_; // by sender and response id
};

namespace {

/// The client of a user's role is a child actor. All other requests come from a built-in role, or from another process.
uint64_t role_session_of(const participant& process, const caf::strong_actor_ptr& sender, const caf::message& content) {
  if (!content.match_elements<message<schema::Request>>() || role_of(process, sender) || simulated_proxy::is_proxy(sender))
    return 0;
  auto& request = content.get_as<message<schema::Request>>(0);
  return request->isCommands() ? request->getCommands().getSession() : 0;
}

} // namespace

network::network(timeline& time, trace& tracer, uint64_t seed, std::vector<participant*> all, size_t nodes, size_t clones)
  : timeline_{time},
    trace_{tracer},
    random_{seed, "network"},
    sampling_{seed, "serialized messages"},
    all_{std::move(all)},
    nodes_{nodes},
    clones_{clones} {
  links_.resize(all_.size() * all_.size());
  uplinks_.resize(all_.size());
  connections_.reserve(all_.size() * all_.size() / 2);
  for (uint32_t i = 0; i < all_.size(); ++i)
    for (uint32_t j = i + 1; j < all_.size(); ++j)
      connections_.push_back({{i, j}, 0, {false, false}, false, {}, {}, {}});
  for (uint32_t i = 0; i < all_.size(); ++i)
    own_.push_back({{i, i}, 0, {false, false}, false, {}, {}, {}});
}

network::~network() = default;

network::connection& network::of(uint32_t a, uint32_t b) {
  if (a > b)
    std::swap(a, b);
  return connections_[a * all_.size() - a * (a + 1) / 2 + (b - a - 1)]; // In the order of the constructor
}

// -- connections --------------------------------------------------------------

void network::on_start(uint32_t index) {
  auto& own = own_[index];
  ++own.number;
  own.up[0] = true;
  for (auto& connection : connections_)
    if (serves_client(connection) && (connection.ends[0] == index || connection.ends[1] == index))
      reconnect_later(connection, random_.between(milliseconds{1}, milliseconds{100}));
}

network::handle network::local_handle(uint32_t index, const caf::actor& role) {
  return proxy_for(own_[index], 0, caf::actor_cast<handle>(role));
}

network::handle network::connect(uint32_t from, uint32_t to, const caf::actor& published) {
  auto& conn = of(from, to);
  if (!conn.up[0] || !conn.up[1])
    establish(conn);
  return proxy_for(conn, conn.ends[0] == from ? 0 : 1, caf::actor_cast<handle>(published));
}

void network::close_of(const handle& actor) {
  if (simulated_proxy::is_proxy(actor))
    simulated_proxy::of(actor).close_connection();
}

bool network::is_gone(const handle& actor) {
  return simulated_proxy::is_proxy(actor) && !simulated_proxy::of(actor).target();
}

milliseconds network::silence_of(const handle& actor) {
  return simulated_proxy::is_proxy(actor) ? std::chrono::ceil<milliseconds>(simulated_proxy::of(actor).silence())
                                          : milliseconds{0};
}

/// Heartbeats are not simulated. They would arrive while the other end runs and the link works.
duration network::silence(const connection& conn, int side) {
  auto other = conn.ends[1 - side];
  auto has_heartbeats = conn.up[1 - side] && !all_[other]->is_paused() && between(other, conn.ends[side]).cuts == 0;
  return has_heartbeats ? duration{0} : timeline_.now() - conn.last_arrival[side] + milliseconds{1};
}

/// Closes one end at once, and the other end after the messages in flight.
void network::close(connection& conn, int side) {
  disconnect(conn, side);
  send_last(conn.ends[side], conn.ends[1 - side], [this, &conn, side, number = conn.number] {
    if (conn.number == number)
      disconnect(conn, 1 - side);
  });
}

void network::on_stop(uint32_t index, closing how) {
  disconnect(own_[index], 0);
  for (auto& connection : connections_)
    for (auto side : {0, 1})
      if (connection.ends[side] == index && (connection.up[0] || connection.up[1])) {
        disconnect(connection, side);
        auto& back = between(index, connection.ends[1 - side]);
        // If the host is still up and the link works, its kernel closes the connection promptly.
        auto is_notified = how != closing::silent && back.cuts == 0;
        auto delay =
          is_notified ? back.latency + random_.between(duration{0}, milliseconds{20}) : random_.between(min_silence, max_silence);
        if (how == closing::orderly)
          delay = std::max(delay, back.last_arrival - timeline_.now() + duration{1});
        disconnect_later(connection, 1 - side, delay);
      }
}

void network::reconnect_later(connection& conn, duration pause) {
  if (!serves_client(conn) || std::exchange(conn.reconnecting, true))
    return;
  timeline_.after(pause, [this, &conn] {
    conn.reconnecting = false;
    if (conn.up[0] && conn.up[1])
      return;
    if (!all_[conn.ends[0]]->alive() || !all_[conn.ends[1]]->alive())
      return; // The next start of the process retries.
    if (passes(conn.ends[0], conn.ends[1]))
      establish(conn);
    else
      reconnect_later(conn, random_.between(milliseconds{50}, milliseconds{1500}));
  });
}

void network::establish(connection& conn) {
  for (auto side : {0, 1})
    disconnect(conn, side);
  ++conn.number;
  trace_.record(timeline_.now(), "{} and {} are connected", all_[conn.ends[0]]->name(), all_[conn.ends[1]]->name());
  for (auto side : {0, 1}) {
    conn.up[side] = true;
    record_link(&steps::recorder::set_connected, conn.ends[side], conn.ends[1 - side], true);
    conn.last_arrival[side] = timeline_.now();
  }
  if (!serves_client(conn))
    return;
  auto pause = between(conn.ends[0], conn.ends[1]).latency + random_.between(duration{0}, milliseconds{2});
  timeline_.after(pause, [this, &conn, number = conn.number] {
    if (conn.number != number || !conn.up[0] || !conn.up[1])
      return;
    for (auto& role : all_[conn.ends[0]]->roles())
      all_[conn.ends[1]]->on_peer(conn.ends[0], conn.announced.emplace_back(role.name),
                                  proxy_for(conn, 1, caf::actor_cast<handle>(role.handle)));
  });
}

/// Returns the proxy at `side` for an actor at the other end, and creates it if necessary.
network::handle network::proxy_for(connection& conn, int side, const handle& actor) {
  for (auto& proxy : conn.proxies[side])
    if (simulated_proxy::of(proxy).target().get() == actor.get())
      return proxy;
  auto& system = timeline_.system();
  caf::actor_config config;
  auto made =
    caf::make_actor<simulated_proxy, handle>(system.next_actor_id(), system.node(), &system, config, *this, conn, side, actor);
  if (!conn.up[side]) {
    simulated_proxy::of(made).close();
    return made;
  }
  conn.proxies[side].push_back(made);
  if (!role_of(*all_[conn.ends[1 - side]], actor)) // A role only stops with its process.
    report_exit(conn, side, actor, made);
  return made;
}

/// Closes `substitute` when `actor` has stopped and its earlier messages have arrived.
void network::report_exit(connection& conn, int side, const handle& actor, const handle& substitute) {
  actor->get()->attach_functor([this, &conn, side, substitute](const caf::error& reason) {
    if (!simulated_proxy::of(substitute).target() || !conn.up[1 - side])
      return;
    send_last(conn.ends[1 - side], conn.ends[side], [this, &conn, side, substitute, reason] {
      if (std::erase(conn.proxies[side], substitute) > 0)
        on_strand_of(conn.ends[side], [&] { simulated_proxy::of(substitute).close(reason); });
    });
  });
}

/// Translates a handle of the process `holder` into one that the process `viewer` may use.
network::handle network::as_seen_by(uint32_t viewer, uint32_t holder, handle actor) {
  if (simulated_proxy::is_proxy(actor)) {
    holder = simulated_proxy::of(actor).process_of_target();
    actor = handle{simulated_proxy::of(actor).target()};
  }
  if (!actor)
    return nullptr;
  if (viewer == holder)
    return role_of(*all_[viewer], actor) ? proxy_for(own_[viewer], 0, actor) : actor;
  auto& link = of(viewer, holder);
  return proxy_for(link, link.ends[0] == viewer ? 0 : 1, actor);
}

void network::on_strand_of(uint32_t index, const std::function<void()>& action) {
  auto& process = *all_[index];
  if (process.alive() && !process.roles().empty())
    timeline_.as(*process.roles().front().on, action);
  else
    action();
}

/// Makes one end notice the loss of the connection after a delay.
void network::disconnect_later(connection& conn, int side, duration after) {
  timeline_.after(after, [this, &conn, side, number = conn.number] {
    if (conn.number != number || !conn.up[side])
      return;
    disconnect(conn, side);
    reconnect_later(conn, random_.between(milliseconds{50}, milliseconds{1000}));
  });
}

void network::disconnect(connection& conn, int side) {
  if (!std::exchange(conn.up[side], false))
    return;
  auto& self = *all_[conn.ends[side]];
  auto& other = *all_[conn.ends[1 - side]];
  auto& outgoing = between(conn.ends[side], conn.ends[1 - side]);
  outgoing.queue.close();
  outgoing.pvalues = {};
  record_link(&steps::recorder::set_connected, conn.ends[side], conn.ends[1 - side], false);
  if (self.alive())
    trace_.record(timeline_.now(), "{} has lost its connection with {}", self.name(), other.name());
  for (auto& proxy : std::exchange(conn.proxies[side], {}))
    on_strand_of(conn.ends[side], [&] { simulated_proxy::of(proxy).close(); });
  if (side == 1)
    for (auto& role : std::exchange(conn.announced, {})) // Not `other.roles()`, which is empty if the peer has stopped.
      self.on_peer(conn.ends[0], role, nullptr);
  if (conn.up[1 - side]) // At the latest, the other end misses the heartbeats.
    disconnect_later(conn, 1 - side, max_silence);
}

void network::reset(uint32_t a, uint32_t b) {
  auto& link = of(a, b);
  for (auto side : {0, 1})
    disconnect_later(link, side, random_.between(duration{0}, milliseconds{50}));
}

void network::cut(uint32_t from, uint32_t to, bool holds) {
  auto& link = between(from, to);
  if (link.cuts++ > 0)
    return;
  record_link(&steps::recorder::set_cut, from, to, true);
  link.holds = holds;
  auto cut_number = ++link.cut_number;
  // The receiver closes a silent connection. The sender notices if the opposite direction works.
  timeline_.after(random_.between(min_silence, max_silence), [this, from, to, cut_number] {
    auto& still = between(from, to);
    if (still.cuts == 0 || still.cut_number != cut_number)
      return;
    auto& broken = of(from, to);
    auto side = broken.ends[0] == to ? 0 : 1;
    disconnect_later(broken, side, duration{0});
    if (between(to, from).cuts == 0)
      disconnect_later(broken, 1 - side, between(to, from).latency);
  });
}

void network::repair(uint32_t from, uint32_t to) {
  auto& link = between(from, to);
  if (link.cuts == 0 || --link.cuts > 0)
    return;
  record_link(&steps::recorder::set_cut, from, to, false);
  transmit(from, to);
  for (auto& send : std::exchange(link.held, {}))
    send();
}

/// Records only the links between different nodes.
void network::record_link(void (steps::recorder::*set)(const std::string&, const std::string&, bool), uint32_t from, uint32_t to,
                          bool value) {
  if (trace_.recorder && from != to && from < nodes_ && to < nodes_)
    (trace_.recorder->*set)(all_[from]->name(), all_[to]->name(), value);
}

/// A stopped process has no roles, so the message then goes to "node".
void network::record_loss(const packet& lost) {
  auto to = lost.via->ends[1 - lost.from];
  if (!trace_.recorder || to >= nodes_)
    return;
  auto* role = role_of(*all_[to], lost.receiver);
  trace_.recorder->on_lost(lost.origin, (role ? role->name : "node") + (" " + all_[to]->name()), lost.content);
}

// -- messages -----------------------------------------------------------------

/// Delivers, drops or holds back a message that a proxy has received.
void network::carry(packet packet) {
  auto from = packet.via->ends[packet.from], to = packet.via->ends[1 - packet.from];
  auto& direction = between(from, to);
  ++messages_;
  if (!packet.via->up[packet.from] || !all_[from]->alive())
    return;
  if (trace_.recorder)
    packet.origin = trace_.recorder->on_send();
  auto value_bytes = from == to ? 0 : count_value_bytes(direction, packet.content);
  auto is_for_learner = packet.content.size() > 0 && packet.content.match_element<decision_atom>(0)
                        && role_name(*all_[from], packet.sender) == "replica";
  on_send({from, to, packet.number, packet.content, value_bytes, is_for_learner,
           role_session_of(*all_[from], packet.sender, packet.content)});
  if (from == to)
    return arrive(packet);
  auto is_from_node_actor = [&] { return role_name(*all_[from], packet.sender) == "node"; };
  if (all_[from]->is_impostor() != all_[to]->is_impostor() && packet.via->up[1 - packet.from] && is_host(from) && is_host(to)
      && !is_from_node_actor())
    on_impostor_admitted(from, to);
  if (tamper && is_from_node_actor())
    tamper(packet.content);
  auto is_protocol = is_protocol_message(packet.content);
  if (!serialize(packet, is_protocol))
    return;
  packet.lane = is_protocol ? lane_of(packet.content) : link_lane::background;
  packet.wire_bytes = small_message_bytes + (is_protocol ? value_bytes : packet.bytes->size_bytes());
  packet.in_order = !is_protocol || !packet.id.is_async() || needs_order(packet.content);
  if (!packet.in_order && packet.origin) {
    auto marked = *packet.origin;
    marked.may_be_lost = true;
    packet.origin = std::make_shared<const steps::origin>(std::move(marked));
  }
  if (!packet.in_order && (direction.cuts > 0 ? !direction.holds : random_.chance(direction.drop_per_million))) {
    ++lost_;
    record_loss(packet);
    if (trace_.on())
      trace_.record(timeline_.now(), "{} -> {} {}: {} IS LOST", all_[from]->name(), all_[to]->name(),
                    role_name(*all_[to], packet.receiver), describe(packet.content));
    return;
  }
  if (direction.cuts > 0)
    direction.held.push_back([this, held = std::move(packet)] { send(held); });
  else
    send(std::move(packet));
}

/// Checks the types of every message, and serializes some (see the class comment). Returns false if a real link would refuse it.
bool network::serialize(packet& packet, bool is_protocol) {
  auto has_handles = packet.content.match_elements<message<schema::Hello>, std::vector<handle>>();
  auto chosen = !is_protocol || has_handles || sampling_.chance(10'000);
  for (size_t i = 0; i < packet.content.size(); ++i)
    if (auto* type = packet.content.type(i).second; type && serialized_[type] < always_serialized) {
      ++serialized_[type];
      chosen = true;
    }
  auto problem = check_sendable(timeline_.system(), packet.content);
  if (!problem && chosen) {
    if (auto copy = wire_copy::of(timeline_.system(), packet.content))
      packet.bytes = std::make_shared<const wire_copy>(std::move(*copy));
    else
      problem = copy.error();
  }
  if (problem)
    on_unsendable(fmt::format("{} sends a message that no link can carry: {}", all_[packet.via->ends[packet.from]]->name(),
                              text_of(problem)));
  return !problem;
}

uint64_t network::count_value_bytes(link& direction, const caf::message& content) {
  using namespace schema;
  if (content.size() > 1 && content.match_element<message<Pvalue>>(1)) {
    auto& block = content.get_as<message<Pvalue>>(1).content();
    if (direction.pvalues.take_number(*block, is_envelope(content)))
      return 0;
    direction.pvalues.add(direction.pvalues.next_number(), block);
  }
  return bytes_of<Pvalue, Request, P1b, Learned, SnapshotChunk, Query, CommandReplies, QueryReplies, Notifications>(content);
}

/// Returns whether a message must pass the queue.
bool network::is_limited(uint32_t from, uint32_t to) {
  auto& direction = between(from, to);
  return direction.bytes_per_second > 0 || direction.is_transmitting || !direction.queue.empty()
         || (uplinks_[from].bytes_per_second > 0 && is_host(to));
}

void network::send(packet packet) {
  auto from = packet.via->ends[packet.from], to = packet.via->ends[1 - packet.from];
  if (!is_limited(from, to) || packet.number != packet.via->number) // An earlier connection uses no bandwidth.
    return propagate(std::move(packet));
  auto lane = packet.lane;
  auto bytes = packet.wire_bytes;
  between(from, to).queue.push(lane, {bytes, [this, sent = std::move(packet)] { propagate(sent); }});
  transmit(from, to);
}

/// Calls `arrive` after all earlier messages have arrived.
void network::send_last(uint32_t from, uint32_t to, std::function<void()> arrive) {
  if (!is_limited(from, to))
    return carry_bytes(from, to, std::move(arrive));
  between(from, to).queue.push_last({1, [this, from, to, later = std::move(arrive)] { carry_bytes(from, to, later); }});
  transmit(from, to);
}

/// Each link has one piece at a time in its host's uplink, so the links share that bandwidth.
void network::transmit(uint32_t from, uint32_t to) {
  auto& direction = between(from, to);
  if (direction.is_transmitting || direction.queue.empty() || direction.cuts > 0)
    return;
  auto next = direction.queue.take();
  auto& shared = uplinks_[from];
  shared.busy_until = std::max(shared.busy_until, timeline_.now()) + time_for(next.bytes, shared.bytes_per_second);
  direction.is_transmitting = true;
  auto end = std::max(shared.busy_until, timeline_.now() + time_for(next.bytes, direction.bytes_per_second));
  timeline_.at(end, [this, from, to, on_sent = std::move(next.on_sent)] {
    between(from, to).is_transmitting = false;
    if (on_sent)
      on_sent();
    transmit(from, to);
  });
}

/// Decides when a transmitted message arrives, and how often.
void network::propagate(packet packet) {
  auto& direction = between(packet.via->ends[packet.from], packet.via->ends[1 - packet.from]);
  auto in_order = packet.in_order;
  auto left = timeline_.now();
  auto delay = direction.latency + direction.extra + random_.between(duration{0}, direction.jitter);
  auto arrival = std::max(left + delay, direction.last_arrival);
  if (!in_order && random_.chance(direction.reorder_per_million))
    arrival = left + delay + random_.between(duration{0}, direction.reorder_by); // Later messages overtake this one.
  else
    direction.last_arrival = arrival;
  auto deliver = [this, sent = std::move(packet)] { arrive(sent); };
  if (!in_order && random_.chance(direction.duplicate_per_million))
    timeline_.at(arrival + random_.between(duration{0}, milliseconds{50}), deliver);
  timeline_.at(arrival, std::move(deliver));
}

void network::carry_bytes(uint32_t from, uint32_t to, std::function<void()> arrive) {
  auto& direction = between(from, to);
  if (direction.cuts > 0)
    return direction.held.push_back([this, from, to, later = std::move(arrive)] { carry_bytes(from, to, later); });
  direction.last_arrival =
    std::max(timeline_.now() + direction.latency + direction.extra + random_.between(duration{0}, direction.jitter),
             direction.last_arrival);
  timeline_.at(direction.last_arrival, std::move(arrive));
}

void network::arrive(const packet& packet) {
  auto from = packet.via->ends[packet.from], to = packet.via->ends[1 - packet.from];
  if (from != to && (packet.via->number != packet.number || !packet.via->up[1 - packet.from] || !all_[to]->alive()))
    return record_loss(packet);
  packet.via->last_arrival[1 - packet.from] = timeline_.now();
  auto translate = [&](const handle& actor) { return as_seen_by(to, from, actor); };
  auto content = packet.bytes ? packet.bytes->read(timeline_.system(), translate) : packet.content;
  // The recorder prints the messages of the actors that it follows, when they handle them.
  if (trace_.on() && !(trace_.recorder && trace_.recorder->follows(packet.receiver->id())))
    trace_.record(timeline_.now(), "{} -> {} {}: {}", all_[from]->name(), all_[to]->name(), role_name(*all_[to], packet.receiver),
                  describe(content));
  on_arrival(to, content);
  auto sender = translate(packet.sender);
  if (packet.id.is_response() && simulated_proxy::is_proxy(sender))
    simulated_proxy::of(sender).forget_request(packet.receiver->id(), packet.id);
  auto deliver = [&] { packet.receiver->enqueue(std::move(sender), packet.id, std::move(content), nullptr); };
  if (trace_.recorder)
    trace_.recorder->on_arrival(packet.origin, deliver);
  else
    deliver();
}

} // namespace synod::simulation
