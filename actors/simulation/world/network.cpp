#include "synod/actors/simulation/world/network.hpp"

#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/internal/message_types.hpp"

#include <algorithm>

namespace synod::simulation {

namespace {

using std::chrono::milliseconds;

constexpr milliseconds min_silence{3000}; // until a peer counts as lost; models `link_socket::max_unacknowledged`
constexpr milliseconds max_silence{3700};

/// Returns whether this is a client message, which needs ordered and reliable delivery.
bool needs_order(const caf::message& content) {
  return content.match_elements<message<schema::Request>>() || content.match_elements<message<schema::Query>>()
         || content.match_elements<message<schema::Opened>>() || content.match_elements<message<schema::Responses>>()
         || content.match_elements<message<schema::Answers>>();
}

template <class Schema>
size_t bytes_of_one(const caf::message& content, size_t i) {
  return content.match_element<message<Schema>>(i) ? content.get_as<message<Schema>>(i).size_bytes() : 0;
}

/// Estimates the size on the wire. Measures only types that can be large.
uint64_t bytes_of(const caf::message& content) {
  constexpr size_t small = 100;
  size_t bytes = small;
  for (size_t i = 0; i < content.size(); ++i)
    bytes += bytes_of_one<schema::Pvalue>(content, i) + bytes_of_one<schema::Request>(content, i)
             + bytes_of_one<schema::P1b>(content, i) + bytes_of_one<schema::Learned>(content, i)
             + bytes_of_one<schema::Query>(content, i) + bytes_of_one<schema::Responses>(content, i)
             + bytes_of_one<schema::Answers>(content, i);
  return bytes;
}

/// Returns the role of `process` that `actor` is, or null.
const participant::role* role_of(const participant& process, const caf::strong_actor_ptr& actor) {
  for (auto& each : process.roles())
    if (caf::actor_cast<caf::actor_control_block*>(each.handle) == actor.get())
      return &each;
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

  static bool is_proxy(const caf::strong_actor_ptr& x) {
    auto* actor = x ? x->get() : nullptr;
    return actor && typeid(*actor) == typeid(simulated_proxy);
  }
  static simulated_proxy& of(const caf::strong_actor_ptr& x) { return *static_cast<simulated_proxy*>(x->get()); }

  /// Returns the real actor, or null after `close`.
  const caf::strong_actor_ptr& target() const { return target_; }
  uint32_t process_of_target() const { return connection_.ends[1 - side_]; }

  void enqueue(caf::mailbox_element_ptr what, caf::execution_unit*) override {
    if (what->sender && what->mid.is_request())
      requests_[{what->sender->id(), what->mid.response_id().integer_value()}] = what->sender;
    if (target_)
      network_.carry(
        {&connection_, connection_.number, side_, what->sender, target_, what->mid, what->move_content_to_message()});
    else
      refuse_requests();
  }

  void forget_request(caf::actor_id sender, caf::message_id response) { requests_.erase({sender, response.integer_value()}); }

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

network::network(timeline& time, trace& tracer, uint64_t seed, std::vector<participant*> all, size_t nodes)
  : timeline_{time},
    trace_{tracer},
    random_{seed, "network"},
    sampling_{seed, "serialized messages"},
    all_{std::move(all)},
    nodes_{nodes} {
  links_.resize(all_.size() * all_.size());
  connections_.reserve(all_.size() * nodes_);
  for (uint32_t i = 0; i < nodes_; ++i)
    for (uint32_t j = i + 1; j < all_.size(); ++j)
      connections_.push_back({{i, j}, 0, {false, false}, false, {}, {}});
  for (uint32_t i = 0; i < all_.size(); ++i)
    own_.push_back({{i, i}, 0, {false, false}, false, {}, {}});
}

network::~network() = default;

network::connection& network::of(uint32_t a, uint32_t b) {
  if (a > b)
    std::swap(a, b);
  if (a >= nodes_)
    std::abort();                                                       // Clients have no connections to each other.
  return connections_[a * all_.size() - a * (a + 1) / 2 + (b - a - 1)]; // In the order of the constructor
}

// -- connections --------------------------------------------------------------

void network::on_start(uint32_t index) {
  auto& own = own_[index];
  ++own.number;
  own.up[0] = true;
  create_role_proxies(own, 0);
  for (size_t role = 0; role < own.proxies[0].size(); ++role)
    all_[index]->on_peer(index, all_[index]->roles()[role].name, own.proxies[0][role]);
  for (auto& x : connections_)
    if (x.ends[0] == index || x.ends[1] == index)
      reconnect_later(x, random_.between(milliseconds{1}, milliseconds{100}));
}

void network::on_stop(uint32_t index, bool silently) {
  disconnect(own_[index], 0);
  for (auto& x : connections_)
    for (auto side : {0, 1})
      if (x.ends[side] == index) {
        disconnect(x, side);
        auto& back = between(index, x.ends[1 - side]);
        // If the host is still up and the link works, its kernel closes the connection promptly.
        auto is_notified = !silently && back.cuts == 0;
        disconnect_later(x, 1 - side,
                         is_notified ? back.latency + random_.between(duration{0}, milliseconds{20})
                                     : random_.between(min_silence, max_silence));
      }
}

void network::reconnect_later(connection& x, duration pause) {
  if (std::exchange(x.reconnecting, true))
    return;
  timeline_.after(pause, [this, &x] {
    x.reconnecting = false;
    if (x.up[0] && x.up[1])
      return;
    auto passes = between(x.ends[0], x.ends[1]).cuts == 0 && between(x.ends[1], x.ends[0]).cuts == 0;
    if (!all_[x.ends[0]]->alive() || !all_[x.ends[1]]->alive())
      return; // The next start of the process retries.
    if (passes)
      establish(x);
    else
      reconnect_later(x, random_.between(milliseconds{50}, milliseconds{1500}));
  });
}

void network::establish(connection& x) {
  for (auto side : {0, 1})
    disconnect(x, side);
  auto& one = *all_[x.ends[0]];
  auto& other = *all_[x.ends[1]];
  if (!one.admits(other) || !other.admits(one))
    return reconnect_later(x, random_.between(milliseconds{500}, milliseconds{1500}));
  ++x.number;
  trace_.record(timeline_.now(), "{} and {} are connected", all_[x.ends[0]]->name(), all_[x.ends[1]]->name());
  for (auto side : {0, 1}) {
    x.up[side] = true;
    create_role_proxies(x, side);
    auto pause = between(x.ends[1 - side], x.ends[side]).latency + random_.between(duration{0}, milliseconds{2});
    timeline_.after(pause, [this, &x, side, number = x.number] {
      auto& to = *all_[x.ends[side]];
      if (x.number != number || !x.up[side])
        return;
      auto& names = all_[x.ends[1 - side]]->roles();
      for (size_t role = 0; role < names.size() && role < x.proxies[side].size(); ++role)
        to.on_peer(x.ends[1 - side], x.announced[side].emplace_back(names[role].name), x.proxies[side][role]);
    });
  }
}

/// Creates proxies for the roles at the other end.
void network::create_role_proxies(connection& x, int side) {
  for (auto& role : all_[x.ends[1 - side]]->roles())
    proxy_for(x, side, caf::actor_cast<handle>(role.handle));
}

/// Returns the proxy at `side` for an actor at the other end, and creates it if necessary.
network::handle network::proxy_for(connection& x, int side, const handle& actor) {
  for (auto& each : x.proxies[side])
    if (simulated_proxy::of(each).target().get() == actor.get())
      return each;
  auto& system = timeline_.system();
  caf::actor_config config;
  auto made =
    caf::make_actor<simulated_proxy, handle>(system.next_actor_id(), system.node(), &system, config, *this, x, side, actor);
  if (!x.up[side]) {
    simulated_proxy::of(made).close();
    return made;
  }
  x.proxies[side].push_back(made);
  if (!role_of(*all_[x.ends[1 - side]], actor)) // A role only stops with its process.
    report_exit(x, side, actor, made);
  return made;
}

/// Closes `substitute` when `actor` has stopped and its earlier messages have arrived.
void network::report_exit(connection& x, int side, const handle& actor, const handle& substitute) {
  actor->get()->attach_functor([this, &x, side, substitute](const caf::error& reason) {
    if (!simulated_proxy::of(substitute).target() || !x.up[1 - side])
      return;
    carry_bytes(x.ends[1 - side], x.ends[side], [this, &x, side, substitute, reason] {
      if (std::erase(x.proxies[side], substitute) > 0)
        on_strand_of(x.ends[side], [&] { simulated_proxy::of(substitute).close(reason); });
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
  auto& x = of(viewer, holder);
  return proxy_for(x, x.ends[0] == viewer ? 0 : 1, actor);
}

void network::on_strand_of(uint32_t index, const std::function<void()>& action) {
  auto& process = *all_[index];
  process.alive() && !process.roles().empty() ? timeline_.as(*process.roles().front().on, action) : action();
}

/// Makes one end notice the loss of the connection after a delay.
void network::disconnect_later(connection& x, int side, duration after) {
  timeline_.after(after, [this, &x, side, number = x.number] {
    if (x.number != number || !x.up[side])
      return;
    disconnect(x, side);
    reconnect_later(x, random_.between(milliseconds{50}, milliseconds{1000}));
  });
}

void network::disconnect(connection& x, int side) {
  if (!std::exchange(x.up[side], false))
    return;
  auto& self = *all_[x.ends[side]];
  auto& other = *all_[x.ends[1 - side]];
  if (self.alive())
    trace_.record(timeline_.now(), "{} has lost its connection with {}", self.name(), other.name());
  for (auto& each : std::exchange(x.proxies[side], {}))
    on_strand_of(x.ends[side], [&] { simulated_proxy::of(each).close(); });
  auto announced = std::exchange(x.announced[side], {}); // Not `other.roles()`, which is empty if the peer has stopped.
  if (self.alive())
    for (auto& role : announced)
      self.on_peer(x.ends[1 - side], role, nullptr);
}

void network::reset(uint32_t a, uint32_t b) {
  auto& x = of(a, b);
  for (auto side : {0, 1})
    disconnect_later(x, side, random_.between(duration{0}, milliseconds{50}));
}

void network::cut(uint32_t from, uint32_t to, bool holds) {
  auto& x = between(from, to);
  if (x.cuts++ > 0)
    return;
  x.holds = holds;
  auto cut_number = ++x.cut_number;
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
  auto& x = between(from, to);
  if (x.cuts == 0 || --x.cuts > 0)
    return;
  for (auto& send : std::exchange(x.held, {}))
    send();
}

// -- messages -----------------------------------------------------------------

/// Delivers, drops or holds back a message that a proxy has received.
void network::carry(packet x) {
  auto from = x.via->ends[x.from], to = x.via->ends[1 - x.from];
  auto& direction = between(from, to);
  ++messages_;
  if (!x.via->up[x.from] || !all_[from]->alive())
    return;
  on_send(from, x.content);
  if (from == to)
    return arrive(x);
  auto is_protocol = is_protocol_message(x.content);
  if (!serialize(x, is_protocol))
    return;
  x.in_order = !is_protocol || !x.id.is_async() || needs_order(x.content);
  if (!x.in_order && (direction.cuts > 0 ? !direction.holds : random_.chance(direction.drop_per_million))) {
    ++lost_;
    if (trace_.on())
      trace_.record(timeline_.now(), "{} -> {} {}: {} IS LOST", all_[from]->name(), all_[to]->name(),
                    role_name(*all_[to], x.receiver), describe(x.content));
    return;
  }
  if (direction.cuts > 0)
    direction.held.push_back([this, held = std::move(x)] { send(held); });
  else
    send(std::move(x));
}

/// Checks the types of every message, and serializes some (see the class comment). Returns false if a real link would refuse it.
bool network::serialize(packet& x, bool is_protocol) {
  auto chosen = !is_protocol || sampling_.chance(10'000);
  for (size_t i = 0; i < x.content.size(); ++i)
    if (auto* type = x.content.type(i).second; type && serialized_[type] < always_serialized) {
      ++serialized_[type];
      chosen = true;
    }
  auto problem = check_sendable(timeline_.system(), x.content);
  if (!problem && chosen) {
    if (auto copy = wire_copy::of(timeline_.system(), x.content))
      x.bytes = std::make_shared<const wire_copy>(std::move(*copy));
    else
      problem = copy.error();
  }
  if (problem)
    on_unsendable(
      fmt::format("{} sends a message that no link can carry: {}", all_[x.via->ends[x.from]]->name(), text_of(problem)));
  return !problem;
}

/// Decides when the message arrives, and how often.
void network::send(packet x) {
  auto& direction = between(x.via->ends[x.from], x.via->ends[1 - x.from]);
  auto in_order = x.in_order;
  auto left = timeline_.now();
  if (direction.bytes_per_second > 0)
    left = direction.busy_until = std::max(left, direction.busy_until)
                                  + duration{static_cast<int64_t>((x.bytes ? x.bytes->size_bytes() : bytes_of(x.content))
                                                                  * 1'000'000'000 / direction.bytes_per_second)};
  auto delay = direction.latency + direction.extra + random_.between(duration{0}, direction.jitter);
  auto arrival = std::max(left + delay, direction.last_arrival);
  if (!in_order && random_.chance(direction.reorder_per_million))
    arrival = left + delay + random_.between(duration{0}, direction.reorder_by); // Later messages overtake this one.
  else
    direction.last_arrival = arrival;
  auto deliver = [this, sent = std::move(x)] { arrive(sent); };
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

void network::arrive(const packet& x) {
  auto from = x.via->ends[x.from], to = x.via->ends[1 - x.from];
  if (from != to && (x.via->number != x.number || !x.via->up[1 - x.from] || !all_[to]->alive()))
    return;
  auto translate = [&](const handle& actor) { return as_seen_by(to, from, actor); };
  auto content = x.bytes ? x.bytes->read(timeline_.system(), translate) : x.content;
  if (trace_.on() && from == to)
    trace_.record(timeline_.now(), "{} {} -> {}: {}", all_[to]->name(), role_name(*all_[to], x.sender),
                  role_name(*all_[to], x.receiver), describe(content));
  else if (trace_.on())
    trace_.record(timeline_.now(), "{} -> {} {}: {}", all_[from]->name(), all_[to]->name(), role_name(*all_[to], x.receiver),
                  describe(content));
  on_arrival(to, content);
  auto sender = translate(x.sender);
  if (x.id.is_response() && simulated_proxy::is_proxy(sender))
    simulated_proxy::of(sender).forget_request(x.receiver->id(), x.id);
  x.receiver->enqueue(std::move(sender), x.id, std::move(content), nullptr);
}

} // namespace synod::simulation
