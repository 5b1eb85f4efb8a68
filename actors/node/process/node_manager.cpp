#include "synod/actors/node/process/node_manager.hpp"

#include "synod/actors/role/error_handlers.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds node_tick_interval{1};
constexpr std::chrono::seconds refusal_lifetime{20}; // A refused node that still runs retries sooner than this.

} // namespace

node_manager::node_manager(caf::actor_config& config, options opts)
  : node_actor::base{config},
    options_{std::move(opts)},
    events_{*options_.host, "node"},
    config_{std::make_shared<const cluster>(options_.members.now(*options_.file, options_.self))},
    hello_{config_, options_.self, options_.token, options_.known, options_.own_release},
    random_{static_cast<std::minstd_rand::result_type>(options_.seed | 1)} {
  // Each connector needs a thread. Create them in the constructor, so that a failure prevents the node from starting.
  if (options_.connects)
    update_links();
}

node_manager::behavior_type node_manager::make_behavior() {
  install_error_handlers(*this, options_.fatal);
  started_ = probed_at_ = majority_at_ = leader_at_ = clock().now();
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
  delayed_send(this, health_probes::interval, wake_atom_v);
  return {
    [this](const message<schema::Hello>& hello, const handles& roles) { return on_hello(hello, roles); },
    [this](tick_atom, node_id other) { other == options_.self ? on_tick() : connect(other); },
    [](const io_completed& completion) { completion.then(completion.failure); },
    [this](const message<schema::Performed>& reported) { on_performed(reported); },
    [this](const message<schema::Durable>& reported) { on_durable(reported); },
    [this](const message<schema::Change>& requested) { return on_change(requested); },
    [this](const message<schema::Query>& query) { forward_to_replica(caf::make_message(query)); },
    [this](const message<schema::Request>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::Subscribe>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::AskSnapshot>& request) { forward_to_replica(caf::make_message(request)); },
    [this](const message<schema::Compare>& request) { forward_to_replica(caf::make_message(request)); },
    [this](caf::get_atom) { return hello_.opening(); },
    [this](status_atom) { return ask_roles(std::nullopt); },
    [this](explain_atom, uint64_t slot) { return ask_roles(slot); },
    [this](const peer& change) { on_peer_in_process(change); },
    [this](wake_atom) { on_probe_timer(); },
    [this](const message<schema::Highest>& highest) { probes_.on_highest(*highest, clock().now()); },
    [this](const message<schema::QueryReplies>& replies) { on_probe_read(replies); },
    [this](stopping_atom, node_id stopping) { on_stopping(stopping); },
    [this](backup_atom) {
      on_backup();
      return caf::ok_atom_v;
    },
    [this](health_atom) { return health(); },
    [this](peers_atom) { return connected_members(); },
  };
}

void node_manager::on_exit() {
  for (auto& [other, link] : links_)
    if (link.connector)
      send_exit(link.connector, caf::exit_reason::user_shutdown);
  links_.clear();
  options_.roles.clear();
  change_.reset();
  probes_.clear();
}

/// Keeps the original sender, so that the replica replies directly.
void node_manager::forward_to_replica(caf::message content) {
  if (auto to = role("replica"))
    caf::actor_cast<caf::strong_actor_ptr>(to)->enqueue(current_sender(), caf::make_message_id(), std::move(content), context());
  else
    events_.ignored("message for a replica", "this node has no replica");
}

void node_manager::on_peer_in_process(const peer& change) {
  if (options_.connects)
    return;
  in_process_.erase(change.node);
  if (change.handle)
    in_process_.insert(change.node);
  notify_roles(change);
}

void node_manager::notify_roles(const peer& change) {
  for (auto& role : options_.roles)
    caf::anon_send(role.handle, change);
  probes_.on_peer(change);
  send_probes();
}

// -- links --------------------------------------------------------------------

/// Creates a link entry for a joiner if necessary. Returns false if there are too many joiners.
bool node_manager::ensure_link(node_id other, const schema::Hello::Reader& hello) {
  if (links_.contains(other))
    return true;
  if (links_.size() >= config_->nodes.size() + max_joiners)
    return false;
  auto& link = links_[other];
  link.name = hello.getNode().cStr();
  link.address = address_of(hello);
  return true;
}

/// Returns a completion that calls `then` on success. A disk error is fatal, except for a full disk if `when_full` is given.
disk::completion node_manager::when_stored(std::function<void()> then, std::function<void()> when_full) {
  return {caf::actor_cast<caf::actor>(this), [this, then = std::move(then), when_full = std::move(when_full)](auto& failure) {
            if (when_full && is_disk_full(failure))
              when_full();
            else if (failure)
              options_.fatal("node: " + text_of(failure));
            else
              then();
          }};
}

/// Passes the peer's role handles to the local roles. Returns false, and closes the connection, if the link cannot be used.
bool node_manager::link_up(node_id other, caf::strong_actor_ptr actor, const schema::Hello::Reader& hello_of_other,
                           const handles& roles) {
  if (options_.links.is_gone(actor) || is_voting_copy_ || is_second_process(hello_of_other)
      || !ensure_link(other, hello_of_other)) {
    events_.ignored("hello", "the connection is lost, another process was faster, or too many nodes are waiting to join",
                    {{"peer", node_ref{other}}});
    options_.links.close_of(actor);
    return false;
  }
  auto& link = links_.at(other);
  if (link.other)
    link_down(other, "replaced by a new connection");
  has_met_member_ |= options_.members.is_member(other);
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
    notify_roles({other, link.roles.back(), roles[i], link.newest});
  }
  return true;
}

void node_manager::link_down(node_id other, const std::string& why) {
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

// -- timer --------------------------------------------------------------------

/// Warns about peers that stay disconnected, which often means a wrong address. Refusals expire, because the peer may have been
/// repaired since and may now just have a wrong address for this node.
void node_manager::on_tick() {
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
    if (link.connector)
      options_.log->warn("node {0} is unreachable at {1}; retrying; peer={0}", link.name, to_string(link.address));
    else
      options_.log->warn("node {0} has not connected to this node at {1}; connecting to it at {2} instead; peer={0}", link.name,
                         to_string(self().address), to_string(link.address));
    connect_instead(other);
  }
  leave_if_not_needed();
  send_record();
  store_records();
}

/// Sends the last durable record of the acceptor's log to the other nodes. They store it to detect an older copy of this
/// directory.
void node_manager::send_record() {
  auto acceptor = role("acceptor");
  if (!acceptor)
    return;
  request(acceptor, node_tick_interval, record_atom_v)
    .then(
      [this](uint64_t record) {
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

void node_manager::store_records() {
  if (is_storing_records_ || !options_.known->has_changed())
    return;
  is_storing_records_ = true;
  auto done = [this] { is_storing_records_ = false; }; // If the disk is full, the next new record causes a retry.
  options_.files->submit(disk::lane::background, options_.known->store(*options_.files), when_stored(done, done));
}

} // namespace synod
