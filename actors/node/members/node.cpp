#include "synod/actors/node/members/node.hpp"

#include "synod/actors/node/transport/actor_directory.hpp"
#include "synod/actors/node/transport/remote_link.hpp"
#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/internal/error_text.hpp"
#include "synod/messages/status.hpp"
#include "synod/messages/versions.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds hello_timeout{5};
constexpr std::chrono::seconds role_status_timeout{2};

constexpr std::chrono::seconds node_tick_interval{1};
constexpr std::chrono::seconds absence_warning_delay{5};
constexpr std::chrono::seconds refusal_lifetime{20}; // A refused node that still runs retries sooner than this.

} // namespace

node::node(caf::actor_config& config, options opts)
  : node_actor::base{config},
    options_{std::move(opts)},
    events_{*options_.host, "node"},
    config_{std::make_shared<const cluster>(options_.members.now(*options_.file, options_.self))},
    hello_{config_, options_.self, options_.token, options_.known},
    random_{static_cast<std::minstd_rand::result_type>(options_.seed | 1)} {
  // Each connector needs a thread. Create them in the constructor, so that a failure prevents the node from starting.
  if (options_.connects)
    update_links();
}

node::behavior_type node::make_behavior() {
  install_error_handlers(*this, options_.fatal);
  started_ = clock().now();
  set_down_handler([this](const caf::down_msg& down) {
    for (auto& [other, link] : links_)
      if (link.other && link.other->address() == down.source) {
        link.problem.reset(); // Any refusal concerned another process that claimed to be this peer.
        return link_down(other, text_of(down.reason));
      }
    for (auto& role : options_.roles)
      if (role.handle.address() == down.source && down.reason != caf::exit_reason::user_shutdown)
        options_.fatal("role " + role.name + " stopped unexpectedly: " + text_of(down.reason)); // Never run with a role missing.
  });
  for (auto& role : options_.roles) {
    monitor(role.handle);
    notify_roles({options_.self, role.name, caf::actor_cast<caf::strong_actor_ptr>(role.handle)});
  }
  notify_roles({options_.self, "node", caf::strong_actor_ptr{ctrl()}});
  is_running_ = true;
  for (auto& [other, link] : links_) {
    link.lost_at = clock().now();
    link.retry_backoff.reset();
    if (link.connector)
      connect(other);
  }
  if (options_.connects)
    delayed_send(this, node_tick_interval, tick_atom_v, options_.self);
  return {
    [this](const message<schema::Hello>& hello, const handles& roles) { return on_hello(hello, roles); },
    [this](tick_atom, node_id other) { other == options_.self ? on_tick() : connect(other); },
    [](const io_completed& completion) { completion.then(completion.failure); },
    [this](const message<schema::Performed>& reported) { on_performed(reported); },
    [this](const message<schema::Durable>& reported) { on_durable(reported); },
    [this](const message<schema::Change>& requested) { return on_change(requested); },
    [this](const message<schema::Query>& query) { forward_to_replica(caf::make_message(query)); },
    [this](const message<schema::AskSnapshot>& request) { forward_to_replica(caf::make_message(request)); },
    [this](caf::get_atom) { return hello_.opening(); },
    [this](status_atom) { return ask_roles([](auto& item) { return item.name != actor_directory_name; }, status_atom_v); },
    [this](explain_atom, uint64_t slot) { return ask_roles([](auto& item) { return item.explains; }, explain_atom_v, slot); },
  };
}

void node::on_exit() {
  for (auto& [other, link] : links_)
    if (link.connector)
      send_exit(link.connector, caf::exit_reason::user_shutdown);
  links_.clear();
  options_.roles.clear();
  change_.reset();
}

/// Keeps the original sender, so that the replica replies directly.
void node::forward_to_replica(caf::message content) {
  if (auto to = role("replica"))
    caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(current_sender(), caf::make_message_id(), std::move(content), context());
  else
    events_.ignored("query or snapshot request", "this node has no replica");
}

void node::notify_roles(const peer& change) {
  for (auto& role : options_.roles)
    caf::anon_send(role.handle, change);
}

// -- links --------------------------------------------------------------------

/// Alternates between the decided address and that of the cluster file, because either may be out of date.
const endpoint& node::next_address(node_id other) {
  auto& link = links_.at(other);
  auto* known = options_.file->find(other);
  link.uses_file_address = known && !link.uses_file_address && to_string(known->address) != to_string(link.address);
  return link.uses_file_address ? known->address : link.address;
}

void node::connect(node_id other) {
  auto found = links_.find(other);
  if (found == links_.end() || !found->second.connector || found->second.other
      || std::exchange(found->second.is_connecting, true))
    return;
  auto& where = next_address(other);
  request(found->second.connector, caf::infinite, caf::connect_atom::value, where.host, where.port)
    .then(
      [this, other](const caf::strong_actor_ptr& actor) {
        if (links_.contains(other))
          return start_hello(other, caf::actor_cast<node_actor>(actor));
        events_.ignored("new connection", "the peer was removed", {{"peer", node_ref{other}}});
        remote_link::close_of(actor);
      },
      [this, other](const caf::error& why) {
        if (events_.enabled())
          events_.delayed("hello", "cannot connect to the peer", {{"peer", node_ref{other}}, {"error", text_of(why)}});
        if (why == caf::sec::invalid_argument && links_.contains(other)) // A process answered, but the handshake failed.
          refuse(other, text_of(why));
        connect_later(other);
      });
}

/// Connects to a peer that should have connected to this node. This node may have been removed without learning of it.
void node::connect_instead(node_id other) {
  auto& link = links_.at(other);
  options_.log->warn("node {0} has not connected to this node at {1}; connecting to it at {2} instead; peer={0}", link.name,
                     to_string(self().address), to_string(link.address));
  if (!options_.connects)
    return; // All nodes are in this process.
  link.connector = options_.make_connector(link.name);
  connect(other);
}

void node::connect_later(node_id other) {
  auto found = links_.find(other);
  if (found == links_.end())
    return; // The peer was removed.
  auto& link = found->second;
  link.is_connecting = false;
  auto pause = link.retry_backoff.pause();
  auto jitter = std::uniform_int_distribution<int64_t>{0, pause.count() / 2}(random_);
  delayed_send(this, pause + std::chrono::milliseconds{jitter}, tick_atom_v, other);
  link.retry_backoff.tried(clock().now());
}

void node::abandon_attempt(node_id other) {
  if (auto found = links_.find(other); found != links_.end() && found->second.is_connecting)
    connect_later(other);
}

std::optional<std::string> node::check_reply(node_id other, const schema::Hello::Reader& hello) const {
  if (auto* sender = hello_.sender_of(hello); sender && sender->id != other)
    return "the address belongs to node '" + sender->name + "'";
  if (auto why = hello_.check(hello))
    return why;
  if (hello.getId() != other)
    return std::string{"the address belongs to node '"} + hello.getNode().cStr() + "'";
  return std::nullopt;
}

/// Returns whether the reply comes from the intended peer and is not itself a refusal. A different node at that address must get
/// no refusal, because it may have a valid link to this node.
bool node::needs_refusal(node_id other, const schema::Hello::Reader& hello) const {
  auto* sender = hello_.sender_of(hello);
  return sender && sender->id == other && hello.getRefusal().size() == 0;
}

/// Sends a hello, and calls `then` with the reply if neither node refuses the other.
void node::send_hello(node_id other, const node_actor& to, const message<schema::Hello>& hello, const handles& roles,
                      std::function<void(const message<schema::Hello>&, const handles&)> then) {
  request(to, hello_timeout, hello, roles)
    .then(
      [this, other, to, then = std::move(then)](const message<schema::Hello>& peer_hello, const handles& peer_roles) {
        if (exit_if_older_copy(*peer_hello))
          return;
        if (!links_.contains(other)) {
          events_.ignored("hello reply", "the peer was removed", {{"peer", node_ref{other}}});
          return remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(to));
        }
        auto why = check_reply(other, *peer_hello);
        if (!why && learn(configurations_of(peer_hello->getConfigurations())))
          why = check_reply(other, *peer_hello);
        if (why)
          return disconnect(other, to, *why, needs_refusal(other, *peer_hello));
        then(peer_hello, peer_roles);
      },
      [this, other, to](const caf::error&) {
        events_.delayed("hello", "the peer did not reply", {{"peer", node_ref{other}}});
        auto by = caf::actor_cast<caf::strong_actor_ptr>(to);
        if (auto found = links_.find(other); found == links_.end() || found->second.other != by)
          remote_link::close_of(by); // An established link stays open: the peer may just be waiting for its disk.
        abandon_attempt(other);
      });
}

/// Step 1 of the hello. Nodes that are already connected skip step 2.
void node::start_hello(node_id other, const node_actor& to) {
  send_hello(other, to, hello_.opening(), {}, [this, other, to](const message<schema::Hello>& hello, const handles&) {
    store_identities(hello_.directories_in(*hello), [this, other, to] { exchange_roles(other, to); });
  });
}

/// Step 2 of the hello: exchanges the role handles.
void node::exchange_roles(node_id other, const node_actor& to) {
  auto found = links_.find(other);
  if (found == links_.end() || !found->second.is_connecting)
    return;
  send_hello(other, to, accepting(), role_handles(),
             [this, other, to](const message<schema::Hello>& hello, const handles& roles) {
               links_.at(other).is_connecting = false;
               if (!link_up(other, caf::actor_cast<caf::strong_actor_ptr>(to), *hello, roles))
                 connect_later(other);
             });
}

/// Refuses the peer and closes the connection. Sends the reason first if `notify_peer` is set.
void node::disconnect(node_id other, const node_actor& from, const std::string& why, bool notify_peer) {
  events_.refused("hello reply", why, {{"peer", node_ref{other}}});
  refuse(other, why);
  if (notify_peer)
    send_refusal(from, why);
  else
    remote_link::close_of(caf::actor_cast<caf::strong_actor_ptr>(from));
  if (auto by = caf::actor_cast<caf::strong_actor_ptr>(from); by && links_.at(other).other == by)
    link_down(other, why);
  else
    abandon_attempt(other);
}

/// Closes the connection after the peer has replied or the request has failed.
void node::send_refusal(const node_actor& to, const std::string& why) {
  auto close = [link = caf::actor_cast<caf::strong_actor_ptr>(to)] { remote_link::close_of(link); };
  request(to, hello_timeout, hello_.refusing(why), handles{})
    .then([close](const message<schema::Hello>&, const handles&) { close(); }, [close](const caf::error&) { close(); });
}

caf::result<message<schema::Hello>, node::handles> node::on_hello(const message<schema::Hello>& hello, const handles& roles) {
  if (exit_if_older_copy(*hello))
    return {hello_.refusing(older_copy_error(self().name)), handles{}};
  auto why = hello_.check(*hello);
  if (!why && learn(configurations_of(hello->getConfigurations())))
    why = hello_.check(*hello);
  auto other = hello->getId();
  if (!why && !ensure_link(other, *hello))
    why = "too many nodes are waiting to join";
  if (why)
    events_.refused("hello", *why, {{"peer", hello->getNode().cStr()}});
  auto* sender = hello_.sender_of(*hello);
  if (!sender && why) {
    log_stranger(hello->getNode().cStr(), *why);
    return {hello_.refusing(*why), handles{}};
  }
  auto from = current_sender(); // Copy it now, because the promise moves it away.
  if (why) {
    other = sender->id;
    refuse(other, *why);
    if (auto link = links_.find(other); link != links_.end() && link->second.other && link->second.other == from)
      link_down(other, *why);
    return {hello_.refusing(*why), handles{}};
  }
  auto promise = make_response_promise<message<schema::Hello>, handles>();
  store_identities(hello_.directories_in(*hello), [this, other, promise, hello, roles, from]() mutable {
    if (hello->getAccepts()) {
      if (link_up(other, from, *hello, roles)) // Otherwise the connection closes without a reply.
        promise.deliver(accepting(), role_handles());
    } else {
      promise.deliver(hello_.opening(), handles{});
    }
  });
  return promise;
}

/// Creates a link entry for a joiner if necessary. Returns false if there are too many joiners.
bool node::ensure_link(node_id other, const schema::Hello::Reader& hello) {
  if (links_.contains(other))
    return true;
  if (links_.size() >= config_->nodes.size() + max_joiners)
    return false;
  auto& link = links_[other];
  link.name = hello.getNode().cStr();
  link.address = {hello.getHost().cStr(), hello.getPort()};
  return true;
}

/// Logs once for each name, not for each attempt.
void node::log_stranger(const std::string& name, const std::string& why) {
  if (strangers_.size() >= max_strangers)
    strangers_.clear();
  if (strangers_.insert(name).second)
    options_.log->warn("refused a node: {}", why);
}

/// Records the reason for `status`, and logs it.
void node::refuse(node_id other, const std::string& why) {
  if (!links_.contains(other))
    return log_stranger(config_->find(other)->name, why); // There are no links if all nodes are in this process.
  auto& link = links_.at(other);
  if (link.uses_file_address && !link.other) // The other address may be right.
    return;
  link.refused = clock().now();
  if (std::exchange(link.problem, why) != why) // Log once, not for each attempt.
    options_.log->error("cannot work with node {0} at {1}: {2}; peer={0}", link.name, to_string(link.address), why);
}

/// Exits the process if the peer has seen a later start of this node.
bool node::exit_if_older_copy(const schema::Hello::Reader& received) {
  if (!hello_.has_seen_later_start(received))
    return false;
  options_.refuse_directory(fmt::format("{} (directory {}; node {} has seen the later start)", older_copy_error(self().name),
                                        options_.directory.string(), received.getNode().cStr()));
  return true;
}

/// Calls `then` when these identities are stored durably. Passes new ones on to all connected peers.
void node::store_identities(const peer_identities::tokens& received, std::function<void()> then) {
  if (options_.known->has(received))
    return then();
  events_.delayed("hello", "new peer identities must be stored first", {{"identities", received.size()}});
  options_.files->submit(disk::lane::background, options_.known->remember(*options_.files, received),
                         when_stored([this, received, then = std::move(then)] {
                           options_.known->remembered(received);
                           then();
                           repeat_hellos();
                         }));
}

/// Returns a completion that calls `then` on success. A disk error is fatal, except for a full disk if `when_full` is given.
disk::completion node::when_stored(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(this), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            if (when_full && is_disk_full(failure))
              when_full();
            else if (failure)
              options_.fatal("node: " + text_of(failure));
            else
              then();
          }};
}

/// Sends the current configurations and identities to all connected peers.
void node::repeat_hellos() {
  for (auto& [other, link] : links_)
    if (link.other)
      start_hello(other, caf::actor_cast<node_actor>(link.other));
}

/// Passes the peer's role handles to the local roles. Returns false, and closes the connection, if it is already lost or there
/// are too many joiners.
bool node::link_up(node_id other, caf::strong_actor_ptr actor, const schema::Hello::Reader& hello_of_other,
                   const handles& roles) {
  if (remote_link::is_gone(actor) || !ensure_link(other, hello_of_other)) {
    events_.ignored("hello", "the connection is lost or too many nodes are waiting to join", {{"peer", node_ref{other}}});
    remote_link::close_of(actor);
    return false;
  }
  auto& link = links_.at(other);
  if (link.other && link.other != actor && !remote_link::is_gone(link.other)) { // The old process must learn of this.
    send_refusal(caf::actor_cast<node_actor>(link.other), "another process has connected as this node");
    link_down(other, "another process has connected as that node");
  } else if (link.other) {
    link_down(other, "replaced by a new connection");
  }
  link.other = std::move(actor);
  link.retry_backoff.reset();
  link.problem.reset();
  link.absence_logged = false;
  auto* known = options_.members.all().latest().find(other);
  if (link.connector && known && !connects_to(*known)) // Reconnecting is the peer's job.
    send_exit(std::exchange(link.connector, nullptr), caf::exit_reason::user_shutdown);
  monitor(link.other);
  events_.changed("connected to a peer", "both nodes accepted the hello", {{"peer", node_ref{other}}});
  note_hello(other, hello_of_other);
  options_.log->info("connected with node {0}{1}; peer={0}", link.name, link.joiner ? ", which is not a member" : "");
  auto names = hello_of_other.getRoles();
  if (last_report_ && !options_.members.is_member(options_.self))
    send(caf::actor_cast<node_actor>(link.other), last_report_);
  for (unsigned i = 0; i < names.size() && i < roles.size(); ++i) {
    link.roles.emplace_back(names[i].cStr());
    notify_roles({other, link.roles.back(), roles[i], hello_of_other.getRules()});
  }
  return true;
}

void node::link_down(node_id other, const std::string& why) {
  auto& link = links_.at(other);
  options_.log->info("lost connection to node {0}: {1}; peer={0}", link.name, why);
  events_.changed("disconnected from a peer", why, {{"peer", node_ref{other}}});
  performed_.erase(other);
  demonitor(link.other->address());
  link.other = nullptr;
  link.lost_at = clock().now();
  for (auto& role : std::exchange(link.roles, {}))
    notify_roles({other, role, nullptr});
  if (link.connector)
    connect_later(other);
}

message<schema::Hello> node::accepting() const {
  std::vector<std::string> names;
  for (auto& role : options_.roles)
    names.push_back(role.name);
  return hello_.accepting(names);
}

node::handles node::role_handles() const {
  handles all;
  for (auto& role : options_.roles)
    all.push_back(caf::actor_cast<caf::strong_actor_ptr>(role.handle));
  return all;
}

// -- timer --------------------------------------------------------------------

/// Warns about peers that stay disconnected, which often means a wrong address. Refusals expire, because the peer may have been
/// repaired since and may now just have a wrong address for this node.
void node::on_tick() {
  delayed_send(this, node_tick_interval, tick_atom_v, options_.self);
  if (options_.report_alive)
    options_.report_alive();
  forget_links();
  if (std::exchange(retry_store_, false))
    store_members();
  for (auto& [other, link] : links_) {
    if (link.problem && clock().now() - link.refused >= refusal_lifetime)
      link.problem.reset();
    if (link.other || link.absence_logged || link.problem || clock().now() - link.lost_at < absence_warning_delay)
      continue;
    link.absence_logged = true;
    if (!link.connector)
      connect_instead(other);
    else
      options_.log->warn("node {0} is unreachable at {1}; retrying; peer={0}", link.name, to_string(link.address));
  }
  check_majority();
  leave_if_not_needed();
  send_record();
  store_records();
}

/// Sends the last durable record of the acceptor's log to the other nodes. They store it to detect an older copy of this
/// directory.
void node::send_record() {
  auto acceptor = role("acceptor");
  if (!acceptor)
    return;
  request(acceptor, role_status_timeout, status_atom_v)
    .then(
      [this](const message<schema::RoleStatus>& status) {
        auto record = static_cast<uint64_t>(number_in(*status, durable_record_entry));
        if (record <= options_.known->own.record)
          return;
        options_.known->own.record = record;
        builder<schema::Durable> durable;
        durable->setNode(options_.self);
        durable->setRecord(record);
        auto message = durable.finish();
        for (auto& [other, link] : links_)
          if (link.other)
            send(caf::actor_cast<node_actor>(link.other), message);
      },
      [](const caf::error&) {}); // The next tick asks again.
}

void node::store_records() {
  if (is_storing_records_)
    return;
  if (auto work = options_.known->remember_records(*options_.files)) {
    is_storing_records_ = true;
    auto done = [this] { is_storing_records_ = false; };
    options_.files->submit(disk::lane::background, std::move(work),
                           when_stored(done, done)); // If the disk is full, the next new record causes a retry.
  }
}

void node::check_majority() {
  auto& members = options_.members.all().latest();
  node_set acceptors;
  for (auto acceptor : reachable())
    if (members.acceptors().contains(acceptor))
      acceptors.insert(acceptor);
  auto has_quorum = members.quorum(phase::accept).satisfied_by(acceptors);
  if (has_majority_ == has_quorum || (!has_majority_ && !has_quorum && clock().now() - started_ < absence_warning_delay))
    return; // After a start, give the other nodes time to connect.
  has_majority_ = has_quorum;
  events_.changed(has_quorum ? "connected to a majority" : "without a majority",
                  has_quorum ? "enough acceptors are reachable" : "too few acceptors are reachable",
                  {{"reachable", acceptors.size()}, {"acceptors", members.acceptors().size()}});
  if (options_.report_status)
    options_.report_status(has_quorum ? "a majority is reachable" : "no majority is reachable: commands cannot be performed");
  if (has_quorum)
    options_.log->info("a majority is reachable");
  else
    options_.log->error(
      "no majority: {0} of {1} nodes with acceptors are connected to this node, counting itself; its clients get errors; "
      "connected_acceptors={0}",
      acceptors.size(), members.acceptors().size());
}

// -- status -------------------------------------------------------------------

/// Sends a request to the selected roles and combines their replies. Omits roles that do not reply in time.
template <class... Request>
node::status_promise node::ask_roles(const std::function<bool(const local_role&)>& is_selected, const Request&... contents) {
  struct gathered_replies {
    std::vector<message<schema::RoleStatus>> replies;
    size_t missing = 1; // this call itself
  };
  auto promise = make_response_promise<message<schema::NodeStatus>>();
  auto all = std::make_shared<gathered_replies>();
  auto finish_one = [this, all, promise]() mutable {
    if (--all->missing == 0)
      promise.deliver(write_status(all->replies));
  };
  for (auto& role : options_.roles) {
    if (!is_selected(role))
      continue;
    ++all->missing;
    request(role.handle, role_status_timeout, contents...)
      .then(
        [all, finish_one](const message<schema::RoleStatus>& status) mutable {
          all->replies.push_back(status);
          finish_one();
        },
        [finish_one](const caf::error&) mutable { finish_one(); });
  }
  finish_one();
  return promise;
}

message<schema::NodeStatus> node::write_status(const std::vector<message<schema::RoleStatus>>& roles) const {
  builder<schema::NodeStatus> built{8192};
  built->setNode(self().name);
  built->setVersion(release_version);
  built->setUptimeMs(
    static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(clock().now() - started_).count()));
  if (options_.describe_process)
    options_.describe_process(*built);
  auto list = built->initRoles(static_cast<unsigned>(roles.size()));
  for (unsigned i = 0; i < list.size(); ++i)
    list.setWithCaveats(i, *roles[i]);
  auto connections = built->initConnections(static_cast<unsigned>(links_.size()));
  unsigned i = 0;
  for (auto& [other, link] : links_) {
    connections[i].setNode(name_of(other));
    if (!link.other && link.problem)
      connections[i].setProblem(*link.problem);
    connections[i++].setUp(link.other != nullptr);
  }
  return built.finish();
}

} // namespace synod
