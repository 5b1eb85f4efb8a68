// The part of the node actor that connects to peers and decides whether to accept them.
#include "synod/actors/node/process/node_manager.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds hello_timeout{5};
constexpr std::chrono::seconds process_probe_timeout{1};

std::string second_process_error(const std::string& name) {
  return fmt::format("another process runs as node '{}' and answers; stop the process that runs on a copy of the data directory",
                     name);
}

} // namespace

// -- connecting ---------------------------------------------------------------

/// Returns the address for the next attempt, or `nullopt` if there is none now. Alternates between the cluster file's address and
/// the stored one, because either may be out of date.
std::optional<endpoint> node_manager::next_address(node_id other) {
  auto& link = links_.at(other);
  std::vector<endpoint> addresses;
  if (auto* listed = options_.file->find(link.name))
    addresses.push_back(listed->address);
  if (trusts_stored_address(options_.members.all(), options_.self, self().address, other))
    addresses.push_back(link.address);
  // A node may have taken over the address of a lost one. A second connection to that process would close the first.
  std::erase_if(addresses, [this](auto& address) {
    auto is_there = [&](auto& entry) { return entry.second.other && to_string(entry.second.announced) == to_string(address); };
    return address.port == 0 || std::any_of(links_.begin(), links_.end(), is_there);
  });
  if (auto found = links_.find(link.found_instead); addresses.empty() || (found != links_.end() && found->second.other))
    return std::nullopt;
  link.uses_file_address = !link.uses_file_address && to_string(addresses.front()) != to_string(addresses.back());
  return link.uses_file_address ? addresses.front() : addresses.back();
}

void node_manager::connect(node_id other) {
  auto found = links_.find(other);
  if (found == links_.end() || !found->second.connector || found->second.other
      || std::exchange(found->second.is_connecting, true))
    return;
  auto where = next_address(other);
  if (!where) {
    events_.delayed("hello", "the peer has no address that this node may use", {{"peer", node_ref{other}}});
    return connect_later(other);
  }
  request(found->second.connector, caf::infinite, caf::connect_atom::value, where->host, where->port)
    .then(
      [this, other](const caf::strong_actor_ptr& actor) {
        if (links_.contains(other))
          return start_hello(other, caf::actor_cast<node_actor>(actor));
        events_.ignored("new connection", "the peer was removed", {{"peer", node_ref{other}}});
        options_.links.close_of(actor);
      },
      [this, other](const caf::error& why) {
        if (events_.enabled())
          events_.delayed("hello", "cannot connect to the peer", {{"peer", node_ref{other}}, {"error", text_of(why)}});
        if (why == caf::sec::invalid_argument && links_.contains(other)) // A process answered, but the handshake failed.
          refuse(other, text_of(why));
        connect_later(other);
      });
}

/// Connects to a peer that normally connects to this node. This node may have been removed, or the peer may have a wrong address.
void node_manager::connect_instead(node_id other) {
  auto found = links_.find(other);
  if (found == links_.end() || found->second.connector || found->second.other || !options_.connects)
    return;
  found->second.connector = options_.links.make_connector(found->second.name);
  connect(other);
}

void node_manager::connect_later(node_id other) {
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

void node_manager::abandon_attempt(node_id other) {
  if (auto found = links_.find(other); found != links_.end() && found->second.is_connecting)
    connect_later(other);
}

// -- sending hellos -----------------------------------------------------------

/// Step 1 of the hello. Nodes that are already connected skip step 2.
void node_manager::start_hello(node_id other, const node_actor& to) {
  send_hello(other, to, hello_.opening(), {}, [this, other, to](const message<schema::Hello>&, const handles&) {
    store_identities([this, other, to] { exchange_roles(other, to); });
  });
}

/// Step 2 of the hello: exchanges the role handles.
void node_manager::exchange_roles(node_id other, const node_actor& to) {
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

/// Sends the current configurations and identities to all connected peers.
void node_manager::repeat_hellos() {
  for (auto& [other, link] : links_)
    if (link.other)
      start_hello(other, caf::actor_cast<node_actor>(link.other));
}

/// Sends a hello, and calls `then` with the reply if neither node refuses the other.
void node_manager::send_hello(node_id other, const node_actor& to, const message<schema::Hello>& hello, const handles& roles,
                              std::function<void(const message<schema::Hello>&, const handles&)> then) {
  auto by = caf::actor_cast<caf::strong_actor_ptr>(to);
  request(to, hello_timeout, hello, roles)
    .then(
      [this, other, to, by, then = std::move(then)](const message<schema::Hello>& reply, const handles& peer_roles) {
        if (!links_.contains(other)) {
          events_.ignored("hello reply", "the peer was removed", {{"peer", node_ref{other}}});
          return options_.links.close_of(by);
        }
        // A different node at that address must get no refusal, because it may have a valid link to this node.
        if (auto why = check_reply(other, by, *reply))
          return disconnect(other, to, *why, reply->getId() == other && reply->getRefusal().size() == 0);
        then(reply, peer_roles);
      },
      [this, other, by](const caf::error&) {
        events_.delayed("hello", "the peer did not reply", {{"peer", node_ref{other}}});
        if (auto found = links_.find(other); found == links_.end() || found->second.other != by)
          options_.links.close_of(by); // An established link stays open: the peer may just be waiting for its disk.
        abandon_attempt(other);
      });
}

std::optional<std::string> node_manager::check_reply(node_id other, const caf::strong_actor_ptr& from,
                                                     schema::Hello::Reader hello) {
  auto& link = links_.at(other);
  link.found_instead = hello.getId() == other ? 0 : hello.getId();
  if (hello.getId() != other) {
    if (hello.getNode() != link.name.c_str())
      return fmt::format("the address belongs to node '{}'", hello.getNode().cStr());
    return hello_.check(hello).value_or(fmt::format("the address belongs to another node named '{}'", link.name));
  }
  if (is_second_process(hello)) // If the first process is dead, its link closes soon, and this node connects again.
    return second_process_error(link.name);
  link.trusted_start = start_of(hello);
  return examine(hello, from);
}

/// Refuses the peer and closes the connection. Sends the reason first if `notify_peer` is set.
void node_manager::disconnect(node_id other, const node_actor& from, const std::string& why, bool notify_peer) {
  events_.refused("hello reply", why, {{"peer", node_ref{other}}});
  refuse(other, why);
  if (notify_peer)
    send_refusal(from, why);
  else
    options_.links.close_of(caf::actor_cast<caf::strong_actor_ptr>(from));
  if (auto by = caf::actor_cast<caf::strong_actor_ptr>(from); by && links_.at(other).other == by)
    link_down(other, why);
  else
    abandon_attempt(other);
}

/// Closes the connection after the peer has replied or the request has failed.
void node_manager::send_refusal(const node_actor& to, const std::string& why) {
  auto close = [this, link = caf::actor_cast<caf::strong_actor_ptr>(to)] { options_.links.close_of(link); };
  request(to, hello_timeout, hello_.refusing(why), handles{})
    .then([close](const message<schema::Hello>&, const handles&) { close(); }, [close](const caf::error&) { close(); });
}

// -- receiving hellos ---------------------------------------------------------

node_manager::hello_promise node_manager::on_hello(const message<schema::Hello>& hello, const handles& roles) {
  auto from = current_sender(); // Copy it now, because the promise moves it away.
  auto promise = make_response_promise<message<schema::Hello>, handles>();
  if (!is_second_process(*hello) || check(*hello)) {
    answer(hello, roles, from, promise);
    return promise;
  }
  auto other = hello->getId();
  auto first = links_.at(other).other;
  events_.delayed("hello", "another process is connected as that node; probing it", {{"peer", node_ref{other}}});
  request(caf::actor_cast<node_actor>(first), process_probe_timeout, caf::get_atom::value)
    .then(
      [=, this](const message<schema::Hello>&) { reject(*hello, from, second_process_error(hello->getNode().cStr()), promise); },
      [=, this](const caf::error&) {
        if (auto link = links_.find(other); link != links_.end() && link->second.other == first) {
          send_refusal(caf::actor_cast<node_actor>(first), "another process has connected as this node");
          link_down(other, "it does not answer, and another process has connected as that node");
        }
        answer(hello, roles, from, promise);
      });
  return promise;
}

void node_manager::answer(const message<schema::Hello>& hello, const handles& roles, const caf::strong_actor_ptr& from,
                          hello_promise promise) {
  auto other = hello->getId();
  auto why = examine(*hello, from);
  if (!why && !ensure_link(other, *hello))
    why = "too many nodes are waiting to join";
  if (why)
    return reject(*hello, from, *why, promise);
  store_identities([=, this]() mutable {
    if (!hello->getAccepts())
      promise.deliver(hello_.opening(), handles{});
    else if (link_up(other, from, *hello, roles)) // Otherwise the connection closes without a reply.
      promise.deliver(accepting(), role_handles());
  });
}

void node_manager::reject(schema::Hello::Reader hello, const caf::strong_actor_ptr& from, const std::string& why,
                          hello_promise promise) {
  events_.refused("hello", why, {{"peer", hello.getNode().cStr()}});
  promise.deliver(hello_.refusing(why, is_voting_copy_), handles{});
  if (auto* sender = hello_.sender_of(hello))
    refuse(sender->id, why);
  else
    log_stranger(hello.getNode().cStr(), why);
  if (auto link = links_.find(hello.getId()); link != links_.end() && link->second.other && link->second.other == from)
    link_down(hello.getId(), why);
  if (check_address(hello)) // The peer may have several addresses. It is trusted if this node reaches it at the expected one.
    connect_instead(hello.getId());
}

// -- examining hellos ---------------------------------------------------------

/// Returns whether another process is connected under the sender's id.
bool node_manager::is_second_process(schema::Hello::Reader hello) const {
  auto link = links_.find(hello.getId());
  return link != links_.end() && link->second.other && link->second.start != start_of(hello)
         && !options_.links.is_gone(link->second.other);
}

std::optional<std::string> node_manager::check_address(schema::Hello::Reader hello) const {
  auto link = links_.find(hello.getId());
  auto is_trusted = link != links_.end() && link->second.trusted_start != 0 && link->second.trusted_start == start_of(hello);
  return is_trusted ? std::nullopt : hello_.check_address(hello, *options_.file);
}

/// Returns why this node refuses the sender, or `nullopt`. Changes nothing.
std::optional<std::string> node_manager::check(schema::Hello::Reader hello) const {
  auto why = hello_.check(hello);
  if (!why)
    why = check_address(hello);
  return why;
}

/// Returns why either node refuses the other, or `nullopt`. Believes the sender only after it has passed all checks: then this
/// node exits if it is an older copy, and otherwise learns the sender's configurations and evidence.
std::optional<std::string> node_manager::examine(schema::Hello::Reader hello, const caf::strong_actor_ptr& from) {
  if (is_voting_copy_)
    return older_copy_error(self().name);
  if (hello.getHasVotedAsCopy() && !check_address(hello) && !is_second_process(hello)) {
    options_.known->note_voting_copy(hello.getId(), hello.getToken());
    store_identities([] {});
  }
  if (auto why = check(hello))
    return why;
  if (is_second_process(hello))
    return second_process_error(hello.getNode().cStr());
  if (auto missing = hello_.missing_start(hello)) {
    if (!hello_.sender_of(hello)) // The sender may have joined a cluster of clones.
      return fmt::format("node '{}' is not a member here, and has worked with another copy of the data directory of node '{}'",
                         hello.getNode().cStr(), self().name);
    exit_as_older_copy(hello.getNode().cStr(), from, *missing);
    return older_copy_error(self().name);
  }
  if (hello.getRefusal().size() > 0)
    return fmt::format("refused by the peer: {}", hello.getRefusal().cStr());
  if (learn(configurations_of(hello.getConfigurations())))
    if (auto why = check(hello))
      return why;
  take_evidence(hello);
  return std::nullopt;
}

/// Only this process knows whether the copy has taken part. If so, it notifies its peers before it exits, for their status.
void node_manager::exit_as_older_copy(const std::string& witness, const caf::strong_actor_ptr& from,
                                      directory_history::start missing) {
  auto text = fmt::format("{} (directory {}; node {} knows the later state)", older_copy_error(self().name),
                          options_.directory.string(), witness);
  if (!has_met_member_ && !options_.known->own.has_written_without(missing))
    return options_.refuse_directory(text);
  is_voting_copy_ = true;
  options_.log->error("{}", voting_copy_error(self().name));
  handles peers{from};
  for (auto& [other, link] : links_)
    if (link.other) {
      peers.push_back(link.other);
      link_down(other, "this node is an older copy");
    }
  auto on_reply = [this, text, waiting = std::make_shared<size_t>(peers.size())] {
    if (--*waiting == 0)
      options_.refuse_directory(text);
  };
  for (auto& to : peers)
    request(caf::actor_cast<node_actor>(to), process_probe_timeout, hello_.refusing(older_copy_error(self().name), true),
            handles{})
      .then([on_reply](const message<schema::Hello>&, const handles&) { on_reply(); },
            [on_reply](const caf::error&) { on_reply(); });
}

/// Notes what an accepted hello says about data directories. A connected peer is asked to prove each start that is new here.
void node_manager::take_evidence(schema::Hello::Reader hello) {
  if (auto* sender = last_description(options_.members.all(), hello.getId()); sender && is_remembered(*sender)) {
    options_.known->accept(sender->id, sender->name, hello.getToken(), start_of(hello), address_of(hello));
    options_.known->note_record(sender->id, {start_of(hello), hello.getRecord()});
  }
  for (auto& [other, reported] : hello_.reports_in(hello))
    if (auto link = links_.find(other); options_.known->add_report(other, reported) && link != links_.end() && link->second.other)
      start_hello(other, caf::actor_cast<node_actor>(link->second.other));
}

/// Calls `then` when the known identities are durable. Passes new ones on to all connected peers.
void node_manager::store_identities(std::function<void()> then) {
  auto& known = *options_.known;
  if (known.is_durable())
    return then();
  events_.delayed("hello", "new peer identities must be stored first");
  auto is_new = std::exchange(submitted_revision_, known.revision()) != known.revision();
  auto job = is_new ? known.store(*options_.files) : [] { return caf::error{}; }; // The lane keeps the order of jobs.
  options_.files->submit(disk::lane::background, std::move(job),
                         when_stored([this, is_new, revision = known.revision(), then = std::move(then)] {
                           options_.known->stored(revision);
                           then();
                           if (is_new)
                             repeat_hellos();
                         }));
}

/// Logs once for each name, not for each attempt.
void node_manager::log_stranger(const std::string& name, const std::string& why) {
  if (strangers_.size() >= max_strangers)
    strangers_.clear();
  if (strangers_.insert(name).second)
    options_.log->warn("refused a node: {}", why);
}

/// Records the reason for `status`, and logs it.
void node_manager::refuse(node_id other, const std::string& why) {
  if (!links_.contains(other))
    return log_stranger(config_->find(other)->name, why); // There are no links if all nodes are in this process.
  auto& link = links_.at(other);
  if (link.uses_file_address && !link.other) // The other address may be right.
    return;
  link.refused = clock().now();
  if (std::exchange(link.problem, why) != why) // Log once, not for each attempt.
    options_.log->error("cannot work with node {0} at {1}: {2}; peer={0}", link.name, to_string(link.address), why);
}

message<schema::Hello> node_manager::accepting() const {
  std::vector<std::string> names;
  for (auto& role : options_.roles)
    names.push_back(role.name);
  return hello_.accepting(names);
}

node_manager::handles node_manager::role_handles() const {
  handles all;
  for (auto& role : options_.roles)
    all.push_back(caf::actor_cast<caf::strong_actor_ptr>(role.handle));
  return all;
}

} // namespace synod
