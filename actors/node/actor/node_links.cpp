#include "synod/actors/node/actor/node_links.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/replica_lag.hpp"

#include <spdlog/spdlog.h>

namespace synod {

namespace {

constexpr std::chrono::seconds hello_timeout{5};
constexpr std::chrono::seconds process_probe_timeout{1};
constexpr std::chrono::seconds record_number_timeout{1};

std::string second_process_error(const std::string& name) {
  return fmt::format("another process runs as node '{}' and answers; stop the process that runs on a copy of the data directory",
                     name);
}

std::string unknown_witness_error(const std::string& sender, const std::string& own) {
  return fmt::format("node '{}' is not a member here, and has worked with another copy of the data directory of node '{}'",
                     sender, own);
}

} // namespace

node_links::node_links(node_actor::base& actor, const node_actor_options& options, const node_members& members, callbacks owner)
  : node_part{actor, options},
    members_{members},
    owner_{std::move(owner)},
    hello_{members_.config(), options_.self, options_.known, options_.own_release},
    links_{members_.self(), members_.known(), options_.links, options_.seed, *options_.log} {
  if (options_.connects)
    links_.add_members(*members_.config(), actor_.clock().now());
}

void node_links::start() {
  for (auto& [other, link] : links_.all())
    connect(other);
}

void node_links::stop() {
  for (auto& connector : links_.remove_if([](node_id) { return true; }))
    actor_.send_exit(connector, caf::exit_reason::user_shutdown);
}

void node_links::on_configurations(const configurations& learned) {
  hello_ = hello_exchange{members_.config(), options_.self, options_.known, options_.own_release};
  options_.known->keep_only(learned);
  update_links();
  store_identities([] {});
}

void node_links::update_links() {
  if (!options_.connects)
    return;
  for (auto other : links_.add_members(*members_.config(), actor_.clock().now()))
    connect(other);
  for (auto& other : members_.known().all().latest().nodes()) // A connected member may have been a joiner until now.
    if (auto* up = links_.connection_to(other.id); up && other.name != members_.self().name && is_remembered(other))
      options_.known->accept(other.id, other.name, up->start, up->announced);
}

void node_links::forget_unneeded() {
  for (auto& connector :
       links_.remove_if([this](node_id other) { return !links_.connection_to(other) && !members_.is_needed(other); }))
    actor_.send_exit(connector, caf::exit_reason::user_shutdown);
}

bool node_links::on_down(const caf::down_msg& down) {
  for (auto& [other, link] : links_.all())
    if (link.connection() && link.connection()->actor->address() == down.source) {
      links_.forget_refusal(other); // Any refusal concerned another process that claimed to be this peer.
      link_down(other, text_of(down.reason));
      return true;
    }
  return false;
}

void node_links::on_progress_of_peer(schema::Performed::Reader reported) {
  auto from = reported.getNode();
  if (links_.find(from))
    links_.note_progress(from, !why_not_caught_up(reported));
  else if (options_.connects)
    events_.ignored("performed", "the sender is neither the local replica nor a known peer", {{"peer", node_ref{from}}});
}

// -- connecting ---------------------------------------------------------------

void node_links::connect(node_id other) {
  if (!links_.start_attempt(other))
    return;
  auto where = links_.next_address(other, *options_.file);
  if (!where) {
    events_.delayed("hello", "the peer has no address that this node may use", {{"peer", node_ref{other}}});
    return connect_later(other);
  }
  actor_.request(links_.find(other)->connector, caf::infinite, caf::connect_atom::value, where->host, where->port)
    .then(
      [this, other](const handle& actor) {
        if (links_.find(other))
          return start_hello(other, actor);
        events_.ignored("new connection", "the peer was removed", {{"peer", node_ref{other}}});
        options_.links.close_of(actor);
      },
      [this, other](const caf::error& why) {
        if (events_.enabled())
          events_.delayed("hello", "cannot connect to the peer", {{"peer", node_ref{other}}, {"error", text_of(why)}});
        if (why == caf::sec::invalid_argument) // A process answered, but the handshake failed.
          links_.note_refusal(other, text_of(why), actor_.clock().now());
        else
          links_.note_failure(other, text_of(why));
        connect_later(other);
      });
}

void node_links::connect_instead(node_id other) {
  if (options_.connects && links_.add_connector(other))
    connect(other);
}

/// A member that has lost its directory dials no node, and only a dial keeps it from bootstrapping a second cluster. The first
/// call therefore dials all absent members. An earlier dial would collide with those of nodes that start together.
void node_links::connect_to_absent() {
  if (std::exchange(is_starting_, false))
    for (auto& [other, link] : links_.all())
      if (!link.connection())
        connect_instead(other);
  for (auto other : links_.report_absent(actor_.clock().now()))
    connect_instead(other);
}

void node_links::connect_later(node_id other) {
  if (links_.find(other))
    actor_.delayed_send(&actor_, links_.back_off(other, actor_.clock().now()), caf::connect_atom::value, other);
}

void node_links::abandon_attempt(node_id other) {
  if (auto* link = links_.find(other); link && link->has_attempt())
    connect_later(other);
}

/// Passes the peer's role handles to the local roles. Returns false, and closes the connection, if the link cannot be used.
bool node_links::link_up(const handle& actor, schema::Hello::Reader hello, const handles& roles) {
  auto other = hello.getId();
  if (!actor || options_.links.is_gone(actor) || is_voting_copy_ || links_.is_second_process(hello)
      || !links_.add_sender(hello)) {
    events_.ignored("hello", "the connection is lost, another process was faster, or too many nodes are waiting to join",
                    {{"peer", node_ref{other}}});
    options_.links.close_of(actor);
    return false;
  }
  if (links_.connection_to(other))
    link_down(other, "replaced by a new connection");
  has_met_member_ |= members_.known().is_member(other);
  if (auto unused = links_.set_up(hello, actor))
    actor_.send_exit(unused, caf::exit_reason::user_shutdown);
  actor_.monitor(actor);
  events_.changed("connected to a peer", "both nodes accepted the hello", {{"peer", node_ref{other}}});
  if (members_.last_report() && !members_.known().is_member(options_.self))
    actor_.send(caf::actor_cast<node_actor>(actor), members_.last_report());
  auto& up = *links_.connection_to(other);
  auto voter_memory_bytes = std::ranges::contains(up.roles, "acceptor") ? hello.getMemoryBytes() : 0;
  for (size_t i = 0; i < up.roles.size() && i < roles.size(); ++i)
    owner_.on_peer({other, up.roles[i], roles[i], up.newest, up.engine, hello.getNode().cStr(), voter_memory_bytes});
  return true;
}

void node_links::link_down(node_id other, const std::string& why) {
  auto& link = *links_.find(other);
  options_.log->info("lost connection to node {0}: {1}; peer={0}", link.name, why);
  events_.changed("disconnected from a peer", why, {{"peer", node_ref{other}}});
  auto ended = links_.set_down(other, actor_.clock().now());
  actor_.demonitor(ended.actor->address());
  for (auto& role : ended.roles)
    owner_.on_peer({.node = other, .role = role, .handle = nullptr, .node_name = link.name});
  if (link.connector)
    connect_later(other);
}

// -- searching for members ----------------------------------------------------

/// Fetches the hello of one node of the cluster file, without becoming its peer. All members that this node knows may have been
/// replaced, and their successors connect only to members.
void node_links::search_members() {
  auto asked = is_searching_ ? std::nullopt : links_.next_to_ask(*options_.file, actor_.clock().now());
  if (!asked)
    return;
  is_searching_ = true;
  auto on_error = [this, name = asked->name](const caf::error& why) {
    is_searching_ = false;
    events_.delayed("search for members", "a listed node does not answer", {{"peer", name}, {"error", text_of(why)}});
  };
  auto fetch_hello = [this, on_error](const handle& actor) {
    actor_.request(caf::actor_cast<node_actor>(actor), hello_timeout, caf::get_atom::value)
      .then(
        [this, actor](const message<schema::Hello>& hello) {
          options_.links.close_of(actor);
          on_search_reply(*hello);
        },
        [this, actor, on_error](const caf::error& why) {
          options_.links.close_of(actor);
          on_error(why);
        });
  };
  auto connector = options_.links.make_connector(asked->name);
  actor_.request(connector, caf::infinite, caf::connect_atom::value, asked->address.host, asked->address.port)
    .then(fetch_hello, on_error);
  actor_.send_exit(connector, caf::exit_reason::user_shutdown); // The connector answers the request first.
}

/// Learns only the configurations. The links to the new members then exchange hellos as usual.
void node_links::on_search_reply(schema::Hello::Reader hello) {
  is_searching_ = false;
  auto reported = configurations_of(hello.getConfigurations());
  note_other_cluster(hello);
  auto why = check(hello);
  if (!why && has_moved(reported, hello.getId(), address_of(hello)))
    why = "the peer does not run at its stored address, so it may be a clone";
  if (why)
    events_.refused("configurations", *why, {{"peer", hello.getNode().cStr()}});
  else
    owner_.learn(reported);
}

// -- sending hellos -----------------------------------------------------------

/// Step 1 of the hello. Nodes that are already connected skip step 2.
void node_links::start_hello(node_id other, const handle& to) {
  send_hello(other, to, hello_.opening(), {}, [this, other, to](const message<schema::Hello>&, const handles&) {
    store_identities([this, other, to] { exchange_roles(other, to); }, [this, other] { abandon_attempt(other); });
  });
}

/// Step 2 of the hello: exchanges the role handles.
void node_links::exchange_roles(node_id other, const handle& to) {
  if (auto* link = links_.find(other); !link || !link->has_attempt()) // A repeated hello ends after step 1.
    return;
  send_hello(other, to, accepting(), role_handles(),
             [this, other, to](const message<schema::Hello>& hello, const handles& roles) {
               links_.end_attempt(other);
               if (!link_up(to, *hello, roles))
                 connect_later(other);
             });
}

void node_links::repeat_hellos() {
  for (auto& [other, link] : links_.all())
    if (link.connection())
      start_hello(other, link.connection()->actor);
}

/// Sends a hello, and calls `then` with the reply if neither node refuses the other.
void node_links::send_hello(node_id other, const handle& to, const message<schema::Hello>& hello, const handles& roles,
                            std::function<void(const message<schema::Hello>&, const handles&)> then) {
  actor_.request(caf::actor_cast<node_actor>(to), hello_timeout, hello, roles)
    .then(
      [this, other, to, then = std::move(then)](const message<schema::Hello>& reply, const handles& peer_roles) {
        if (!links_.find(other)) {
          events_.ignored("hello reply", "the peer was removed", {{"peer", node_ref{other}}});
          return options_.links.close_of(to);
        }
        if (auto why = check_reply(other, to, *reply))
          return disconnect(other, to, *reply, *why);
        then(reply, peer_roles);
      },
      [this, other, to](const caf::error&) {
        events_.delayed("hello", "the peer did not reply", {{"peer", node_ref{other}}});
        if (!links_.leads_to(other, to))
          options_.links.close_of(to); // An established link stays open: the peer may just be waiting for its disk.
        abandon_attempt(other);
      });
}

std::optional<std::string> node_links::check_reply(node_id other, const handle& from, schema::Hello::Reader hello) {
  auto& link = *links_.find(other);
  links_.note_reached(other, hello.getId());
  if (hello.getId() != other) {
    if (hello.getNode() != link.name.c_str())
      return fmt::format("the address belongs to node '{}'", hello.getNode().cStr());
    return hello_.check(hello).value_or(fmt::format("the address belongs to another node named '{}'", link.name));
  }
  if (links_.is_second_process(hello)) // If the first process is dead, its link closes soon, and this node connects again.
    return second_process_error(link.name);
  links_.trust(other, start_of(hello));
  return examine(hello, from);
}

/// Refuses the sender of a reply, and closes the connection.
void node_links::disconnect(node_id other, const handle& from, schema::Hello::Reader reply, const std::string& why) {
  events_.refused("hello reply", why, {{"peer", node_ref{other}}});
  note_other_cluster(reply);
  if (reply.getId() == other || !reply.getJoins()) // `healing` reports a successor.
    links_.note_refusal(other, why, actor_.clock().now());
  // A different node at that address must get no refusal, because it may have a valid link to this node.
  if (reply.getId() == other && reply.getRefusal().size() == 0)
    send_refusal(from, why);
  else if (reply.getId() == other || !links_.leads_to(reply.getId(), from))
    options_.links.close_of(from);
  if (links_.leads_to(other, from))
    link_down(other, why);
  else
    abandon_attempt(other);
}

/// Closes the connection after the peer has replied or the request has failed.
void node_links::send_refusal(const handle& to, const std::string& why) {
  auto close = [this, to] { options_.links.close_of(to); };
  actor_.request(caf::actor_cast<node_actor>(to), hello_timeout, hello_.refusing(why), handles{})
    .then([close](const message<schema::Hello>&, const handles&) { close(); }, [close](const caf::error&) { close(); });
}

// -- receiving hellos ---------------------------------------------------------

node_links::hello_promise node_links::on_hello(const message<schema::Hello>& hello, const handles& roles) {
  auto from = actor_.current_sender(); // Copy it now, because the promise moves it away.
  auto promise = actor_.make_response_promise<message<schema::Hello>, handles>();
  if (!links_.is_second_process(*hello) || check(*hello)) {
    answer(hello, roles, from, promise);
    return promise;
  }
  auto other = hello->getId();
  auto first = links_.connection_to(other)->actor;
  events_.delayed("hello", "another process is connected as that node; probing it", {{"peer", node_ref{other}}});
  actor_.request(caf::actor_cast<node_actor>(first), process_probe_timeout, caf::get_atom::value)
    .then(
      [=, this](const message<schema::Hello>&) { reject(*hello, from, second_process_error(hello->getNode().cStr()), promise); },
      [=, this](const caf::error&) {
        if (links_.leads_to(other, first)) {
          send_refusal(first, "another process has connected as this node");
          link_down(other, "it does not answer, and another process has connected as that node");
        }
        answer(hello, roles, from, promise);
      });
  return promise;
}

void node_links::answer(const message<schema::Hello>& hello, const handles& roles, const handle& from, hello_promise promise) {
  auto why = examine(*hello, from);
  if (!why && !links_.add_sender(*hello))
    why = "too many nodes are waiting to join";
  if (why)
    return reject(*hello, from, *why, promise);
  store_identities([=, this]() mutable {
    if (!hello->getAccepts())
      promise.deliver(hello_.opening(), handles{});
    else if (link_up(from, *hello, roles)) // Otherwise the connection closes without a reply.
      promise.deliver(accepting(), role_handles());
  });
}

void node_links::reject(schema::Hello::Reader hello, const handle& from, const std::string& why, hello_promise promise) {
  events_.refused("hello", why, {{"peer", hello.getNode().cStr()}});
  promise.deliver(hello_.refusing(why, is_voting_copy_), handles{});
  note_other_cluster(hello);
  if (auto* sender = hello_.sender_of(hello); sender && links_.find(sender->id))
    links_.note_refusal(sender->id, why, actor_.clock().now());
  else
    links_.note_unknown_node(hello.getNode().cStr(), why);
  if (links_.leads_to(hello.getId(), from))
    link_down(hello.getId(), why);
  if (check_address(hello)) // The peer may have several addresses. It is trusted if this node reaches it at the expected one.
    connect_instead(hello.getId());
}

// -- examining hellos ---------------------------------------------------------

std::optional<std::string> node_links::check_address(schema::Hello::Reader hello) const {
  auto link = links_.all().find(hello.getId());
  auto is_trusted =
    link != links_.all().end() && link->second.trusted_start != 0 && link->second.trusted_start == start_of(hello);
  return is_trusted ? std::nullopt : hello_.check_address(hello, *options_.file);
}

/// Returns why this node refuses the sender, or `nullopt`. Changes nothing.
std::optional<std::string> node_links::check(schema::Hello::Reader hello) const {
  auto why = hello_.check(hello);
  return why ? why : check_address(hello);
}

void node_links::note_other_cluster(schema::Hello::Reader hello) {
  if (hello_.is_of_other_cluster(hello))
    links_.note_other_cluster(fmt::format("node {} at {}", hello.getNode().cStr(), to_string(address_of(hello))),
                              actor_.clock().now());
}

/// Returns why either node refuses the other, or `nullopt`. Believes the sender only after it has passed all checks: then this
/// node exits if it is an older copy, and otherwise learns the sender's configurations and evidence.
std::optional<std::string> node_links::examine(schema::Hello::Reader hello, const handle& from) {
  if (is_voting_copy_)
    return older_copy_error(members_.self().name);
  if (hello.getHasVotedAsCopy() && hello.getClusterId() == members_.config()->id && !check_address(hello)
      && !links_.is_second_process(hello)) {
    options_.known->note_voting_copy(hello.getId());
    store_identities([] {});
  }
  if (auto why = check(hello))
    return why;
  if (links_.is_second_process(hello))
    return second_process_error(hello.getNode().cStr());
  if (auto missing = hello_.missing_start(hello)) {
    if (hello_.proves_second_cluster(hello))
      return exit_as_second_cluster(hello);
    if (!hello_.sender_of(hello)) // The sender may have joined a cluster of clones.
      return unknown_witness_error(hello.getNode().cStr(), members_.self().name);
    exit_as_older_copy(hello.getNode().cStr(), from, *missing);
    return older_copy_error(members_.self().name);
  }
  if (hello.getRefusal().size() > 0)
    return fmt::format("refused by the peer: {}", hello.getRefusal().cStr());
  if (owner_.learn(configurations_of(hello.getConfigurations())))
    if (auto why = check(hello))
      return why;
  take_evidence(hello);
  return std::nullopt;
}

/// A copy from before the cluster has grown is its own majority, so only the mark keeps it from serving after a restart. Returns
/// the reason to refuse the sender.
std::string node_links::exit_as_second_cluster(schema::Hello::Reader hello) {
  auto mark = options_.directory / data_directory::second_cluster_file;
  auto proof = fmt::format("node {} at {} has worked with a later copy of the data directory of node {}", hello.getNode().cStr(),
                           to_string(address_of(hello)), members_.self().name);
  auto text = proof + "; " + second_cluster_error(mark);
  // The write blocks the loop on purpose: no role may take another step.
  if (auto failure = write_atomically(*options_.files, mark, std::as_bytes(std::span{text})))
    text += ". Do not start this node again, because that file cannot be written: " + text_of(failure);
  options_.exit_for_good(text);
  return proof;
}

/// Only this process knows whether the copy has taken part. If so, it notifies its peers before it exits, for their status.
void node_links::exit_as_older_copy(const std::string& witness, const handle& from, directory_history::start missing) {
  auto text = fmt::format("{} (directory {}; node {} knows the later state). Without a majority of intact nodes, restore the "
                          "cluster from the directories of all nodes",
                          older_copy_error(members_.self().name), options_.directory.string(), witness);
  // The mark blocks the loop on purpose: no role may take another step.
  if (!has_met_member_ && !options_.known->own.has_written_without(missing))
    return options_.refuse_directory(text, members_.config()->self_healing && !options_.mark_as_older_copy());
  is_voting_copy_ = true;
  options_.log->error("{}", voting_copy_error(members_.self().name));
  handles peers{from};
  for (auto& [other, link] : links_.all())
    if (link.connection()) {
      peers.push_back(link.connection()->actor);
      link_down(other, "this node is an older copy");
    }
  text += "; " + voting_copy_error(members_.self().name);
  auto on_reply = [this, text, waiting = std::make_shared<size_t>(peers.size())] {
    if (--*waiting == 0)
      options_.refuse_directory(text, false);
  };
  for (auto& to : peers)
    actor_
      .request(caf::actor_cast<node_actor>(to), process_probe_timeout,
               hello_.refusing(older_copy_error(members_.self().name), is_voting_copy_), handles{})
      .then([on_reply](const message<schema::Hello>&, const handles&) { on_reply(); },
            [on_reply](const caf::error&) { on_reply(); });
}

/// Notes what an accepted hello says about data directories. A connected peer is asked to prove each start that is new here.
void node_links::take_evidence(schema::Hello::Reader hello) {
  if (auto* sender = last_description(members_.known().all(), hello.getId()); sender && is_remembered(*sender)) {
    options_.known->accept(sender->id, sender->name, start_of(hello), address_of(hello));
    options_.known->note_record(sender->id, {start_of(hello), hello.getRecord()});
  }
  for (auto& [other, reported] : hello_.reports_in(hello))
    if (options_.known->add_report(other, reported) && links_.connection_to(other))
      start_hello(other, links_.connection_to(other)->actor);
}

/// Calls `then` when the known identities are durable. Passes new ones on to all connected peers. On a full disk that copies on
/// write, calls `otherwise` instead, and the next hello tries again.
void node_links::store_identities(std::function<void()> then, std::function<void()> otherwise) {
  auto& known = *options_.known;
  if (known.is_durable())
    return then();
  events_.delayed("hello", "new peer identities must be stored first");
  auto revision = known.revision();
  auto is_new = std::exchange(submitted_revision_, revision) != revision;
  auto job = is_new ? known.store(*options_.files) : [] { return caf::error{}; }; // The lane keeps the order of jobs.
  auto on_stored = [this, is_new, revision, then = std::move(then), otherwise] {
    if (is_new)
      options_.known->stored(revision);
    else if (!options_.known->is_durable(revision)) // The job before this one has failed.
      return otherwise();
    then();
    if (is_new)
      repeat_hellos();
  };
  auto on_full = [this, otherwise = std::move(otherwise)] {
    submitted_revision_ = 0;
    events_.ignored("hello", "the disk is too full to store the peer's identity");
    otherwise();
  };
  options_.files->submit(disk::lane::background, std::move(job), when_stored(on_stored, on_full));
}

message<schema::Hello> node_links::accepting() const {
  std::vector<std::string> names;
  names.reserve(options_.roles.size());
  for (auto& role : options_.roles)
    names.push_back(role.name);
  return hello_.accepting(names);
}

node_links::handles node_links::role_handles() const {
  handles all;
  for (auto& role : options_.roles)
    all.push_back(caf::actor_cast<caf::strong_actor_ptr>(role.handle));
  return all;
}

// -- record numbers -----------------------------------------------------------

/// Sends the last durable record of the acceptor's log to the other nodes. They store it to detect an older copy of this
/// directory.
void node_links::send_record_number() {
  auto acceptor = role("acceptor");
  if (!acceptor)
    return;
  actor_.request(acceptor, record_number_timeout, record_atom_v)
    .then(
      [this](uint64_t record_number) {
        if (record_number <= options_.known->own.record_number)
          return;
        options_.known->own.record_number = record_number;
        builder<schema::LastRecord> last;
        last->setNode(options_.self);
        last->setRecord(record_number);
        send_to_peers(last.finish());
      },
      [](const caf::error&) {}); // The next tick asks again.
}

void node_links::on_last_record(schema::LastRecord::Reader reported) {
  auto from = reported.getNode();
  if (links_.leads_to(from, actor_.current_sender()))
    options_.known->note_record(from, {links_.connection_to(from)->start, reported.getRecord()});
  else
    events_.ignored("LastRecord", "the sender is not the connected peer", {{"peer", node_ref{from}}});
}

void node_links::store_record_numbers() {
  if (is_storing_record_numbers_ || !options_.known->has_changed())
    return;
  is_storing_record_numbers_ = true;
  auto done = [this] { is_storing_record_numbers_ = false; }; // If the disk is full, the next new record causes a retry.
  options_.files->submit(disk::lane::background, options_.known->store(*options_.files), when_stored(done, done));
}

} // namespace synod
