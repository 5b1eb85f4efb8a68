#include "synod/actors/transport/link_broker.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/hosted_flag.hpp"
#include "synod/actors/role/hosting/lost_messages.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/actors/transport/bounded_reader.hpp"
#include "synod/actors/transport/link_rights.hpp"
#include "synod/actors/transport/message_writer.hpp"
#include "synod/messages/recent_blocks.hpp"
#include "synod/messages/roles.hpp"

#include <caf/forwarding_actor_proxy.hpp>
#include <caf/io/middleman.hpp>

#include <utility>
#include <vector>

namespace synod {

using caf::io::basp::message_type;

namespace {

caf::error unreachable(const std::string& why) {
  caf::error plain{caf::exit_reason::remote_link_unreachable};
  return why.empty() ? plain : caf::error{plain.code(), plain.category(), caf::make_message(why)};
}

void refuse(const caf::strong_actor_ptr& sender, caf::message_id number,
            const caf::error& why = caf::sec::request_receiver_down) {
  if (sender && number.is_request())
    sender->enqueue(nullptr, number.response_id(), caf::make_message(why), nullptr);
}

bool is_blocking(const caf::strong_actor_ptr& actor) {
  return actor && actor->get()->getf(caf::abstract_actor::is_blocking_flag);
}

/// CAF's proxies announce links between actors with these messages. Returns false for any other message.
bool apply_link_message(const caf::message& content, caf::abstract_actor* receiver) {
  if (!content.match_elements<caf::atom_value, caf::strong_actor_ptr>() || !content.get_as<caf::strong_actor_ptr>(1))
    return false;
  auto what = content.get_as<caf::atom_value>(0);
  auto* linked = dynamic_cast<caf::actor_proxy*>(content.get_as<caf::strong_actor_ptr>(1)->get());
  if (!linked || (what != caf::link_atom::value && what != caf::unlink_atom::value))
    return false;
  if (what == caf::link_atom::value)
    linked->add_link(receiver);
  else
    linked->remove_link(receiver);
  return true;
}

/// An exit message ends the link to its source. CAF removes the link only when the receiver handles the message. A down message
/// for the source may arrive before that, and its proxy would then send a second exit message.
void unlink_on_exit(const caf::message& content, caf::abstract_actor* receiver) {
  if (!content.match_elements<caf::exit_msg>())
    return;
  auto source = caf::actor_cast<caf::strong_actor_ptr>(content.get_as<caf::exit_msg>(0).source);
  if (auto* linked = source ? dynamic_cast<caf::actor_proxy*>(source->get()) : nullptr)
    linked->remove_link(receiver);
}

/// CAF writes exit reasons without `message_writer`, so details with an infinity are converted to text first.
void make_sendable(caf::actor_system& system, caf::error& reason) {
  if (!reason)
    return;
  std::vector<char> bytes;
  caf::binary_serializer sink{system, bytes};
  message_writer writer{sink};
  if (reason.context().save(writer) || !writer.all_finite())
    reason = caf::error{reason.code(), reason.category(), caf::make_message(to_string(reason.context()))};
}

} // namespace

// -- actors of other processes --------------------------------------------------------

class link_broker::proxy : public caf::forwarding_actor_proxy {
public:
  /// `direct` is the link to the actor's process, or null if a third process relays. `named` is the link that delivered the
  /// handle, or null. The proxy counts towards that link's `max_proxies`.
  proxy(caf::actor_config& config, link_broker& broker, link_ptr direct, link_ptr named)
    : forwarding_actor_proxy{config, caf::actor_cast<caf::actor>(caf::strong_actor_ptr{broker.ctrl()})},
      loop_{broker.loop_},
      broker_{broker},
      route{std::move(direct)},
      named_by_{std::move(named)} {
    if (named_by_)
      ++named_by_->proxies;
  }

  void enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) override {
    if (unit && unit != &loop_.unit() && element->mid.is_request() && element->sender
        && refuse_wait(*element->sender->get(), element->mid.response_id()))
      return;
    if (loop_.in_loop())
      send(*element);
    else
      loop_.post(loop_task{[self = caf::strong_actor_ptr{ctrl()}, element = std::move(element)] {
        static_cast<proxy*>(self->get())->send(*element);
      }});
  }

  void kill_proxy(caf::execution_unit* unit, caf::error reason) override {
    if (auto by = std::exchange(named_by_, nullptr))
      --by->proxies;
    forwarding_actor_proxy::kill_proxy(unit, std::move(reason));
  }

private:
  void send(caf::mailbox_element& element) {
    if (getf(abstract_actor::is_terminated_flag))
      refuse(element.sender, element.mid);
    else
      broker_.send(*this, element);
  }

  loop_scheduler& loop_;
  link_broker& broker_; // exists while this proxy has not ended

public:
  const link_ptr route;

private:
  link_ptr named_by_;
};

// -- connections ----------------------------------------------------------------------

link_broker::link_broker(caf::actor_config& config) : basp_broker{config}, loop_{loop_scheduler::of(system())} {}

link_broker& link_broker::of(caf::actor_system& system) {
  auto broker = system.middleman().named_broker<link_broker>(caf::atom("BASP"));
  return *static_cast<link_broker*>(caf::actor_cast<caf::abstract_actor*>(broker));
}

void link_broker::enqueue(caf::mailbox_element_ptr element, caf::execution_unit* unit) {
  auto is_down = element->content().match_elements<caf::down_msg>();
  if (is_down)
    make_sendable(system(), element->content().get_mutable_as<caf::down_msg>(0).reason);
  if (is_down || !is_blocking(element->sender))
    return basp_broker::enqueue(std::move(element), unit);
  static constexpr const char* why =
    "CAF's remote_lookup, remote_spawn and other blocking calls are refused; use synod::remote_actors";
  if (element->mid.is_request())
    refuse(element->sender, element->mid, caf::make_error(caf::sec::runtime_error, why));
  else // `remote_lookup` accepts only a handle as its reply.
    element->sender->enqueue(nullptr, caf::make_message_id(), caf::make_message(caf::strong_actor_ptr{}), nullptr);
  loop_.post(loop_task{[this, alive = caf::strong_actor_ptr{ctrl()}] { log_lost(why); }});
}

void link_broker::open(peer_connection with, caf::strong_actor_ptr published, remote_link::when_connected then) {
  auto created = std::make_shared<link>(*this, std::move(with), ++last_handle_, std::move(then));
  if (getf(is_terminated_flag) || links_.size() >= max_links) {
    if (links_.size() >= max_links)
      loop_.warn("closed a new link to another process, because too many links are open: limit=" + std::to_string(max_links));
    return created->connected(nullptr);
  }
  links_.emplace(created->handle, created);
  created->begin();
  if (!created->is_open())
    return;
  if (created->connects) {
    instance.write_client_handshake(&loop_.unit(), created->caf_output());
  } else { // CAF looks up the published actor by port.
    constexpr uint16_t any_port = 1;
    if (published)
      system().registry().put(published->id(), published);
    instance.add_published_actor(any_port, std::move(published), {});
    instance.write_server_handshake(&loop_.unit(), created->caf_output(), any_port);
    instance.remove_published_actor(any_port);
  }
  created->note_output(true);
  created->read_early_bytes();
}

link_broker::link_ptr link_broker::link_to(const caf::node_id& node) {
  auto handle = instance.tbl().lookup_direct(node);
  auto found = handle ? links_.find(handle->id()) : links_.end();
  return found == links_.end() ? nullptr : found->second;
}

link_broker::link_ptr link_broker::next_hop(const caf::node_id& node) {
  auto path = instance.tbl().lookup(node);
  return path ? link_to(path->next_hop) : nullptr;
}

void link_broker::on_link_end(link& closed_link, const std::string& why) {
  auto kept = links_.extract(closed_link.handle);
  if (kept.empty() || getf(is_terminated_flag))
    return;
  unreachable_ = unreachable(why);
  connection_cleanup(closed_link.connection(), caf::sec::none);
  for (auto& [watcher, actor] : std::exchange(closed_link.relayed_monitors, {}))
    if (auto route = link_to(watcher))
      route->send_down(closed_link.node, actor);
  for (auto& [handle, other] : links_)
    std::erase_if(other->relayed_monitors, [&](auto& relayed_monitor) { return relayed_monitor.first == closed_link.node; });
  std::vector<caf::node_id> lost; // processes that were reachable only through this link
  for (auto& [node, hops] : instance.tbl().indirect_)
    if (!instance.tbl().lookup(node))
      lost.push_back(node);
  for (auto& closed : lost) {
    instance.tbl().erase_indirect(closed);
    purge_state(closed);
  }
}

/// CAF calls this when a process becomes unreachable.
void link_broker::purge_state(const caf::node_id& node) {
  for (auto& proxy : proxies().get_all(node))
    if (proxy)
      proxies().erase(node, proxy->id(), unreachable_);
  basp_broker::purge_state(node);
}

void link_broker::on_exit() {
  while (!links_.empty())
    links_.begin()->second->end({});
  basp_broker::on_exit();
}

link_broker::buffer_type& link_broker::get_buffer(caf::io::connection_handle handle) {
  auto found = links_.find(handle.id());
  no_buffer_.clear();
  return found == links_.end() ? no_buffer_ : found->second->caf_output();
}

void link_broker::flush(caf::io::connection_handle handle) {
  if (auto found = links_.find(handle.id()); found != links_.end())
    found->second->note_output(true);
}

// -- sending --------------------------------------------------------------------------

/// CAF holds a lock while it calls this.
caf::strong_actor_ptr link_broker::make_proxy(caf::node_id node, caf::actor_id id) {
  if (!node || id == caf::invalid_actor_id || (reading_ && reading_->proxies >= max_proxies))
    return nullptr;
  if (reading_ && reading_->is_of_client() && reading_->node && reading_->node != node)
    return nullptr;
  if (reading_ && reading_->node != node) // The sender of a handle can relay messages to the process of that actor.
    instance.tbl().add_indirect(reading_->node, node);
  caf::actor_config config;
  auto named_by = reading_ ? std::static_pointer_cast<link>(reading_->shared_from_this()) : nullptr;
  return caf::make_actor<proxy, caf::strong_actor_ptr>(id, node, &system(), config, *this, link_to(node), std::move(named_by));
}

void link_broker::send(proxy& to, caf::mailbox_element& element) {
  auto is_registered = element.sender && system().registry().get(element.sender->id()).get() == element.sender.get();
  if (is_registered && to.route && to.route->send_frequent(to.id(), element))
    return;
  if (element.sender && !is_registered && element.sender->node() == system().node())
    system().registry().put(element.sender->id(), element.sender); // Responses find it there.
  auto content = element.move_content_to_message();
  if (content.match_elements<caf::exit_msg>()) // CAF's proxies do so, too.
    to.unlink_from(content.get_as<caf::exit_msg>(0).source);
  auto route = to.route ? to.route : next_hop(to.node());
  if (!route || !route->is_open())
    return refuse(element.sender, element.mid);
  auto problem = route->send(to, element, content);
  if (!problem)
    return;
  log_lost("a message for another node is dropped: " + text_of(problem));
  if (element.mid.is_response()) // The other process waits for it.
    route->send(to, element, caf::make_message(problem));
  else if (element.sender && (is_hosted(*element.sender->get()) || !is_protocol_message(content)))
    report_loss(element.sender, to, element.mid, problem);
  else
    refuse(element.sender, element.mid, problem);
}

void link_broker::log_lost(const std::string& why) {
  lost_.log(why, why, clock().now());
}

// -- receiving ------------------------------------------------------------------------

bool link_broker::on_frame(link& from, header& frame, std::string_view payload) {
  reading_ = &from;
  loop_.unit().proxy_registry_ptr(&proxies());
  bool good = false;
  auto routes = instance.tbl().indirect_.size();
  try {
    if (caf::io::basp::is_handshake(frame))
      good = on_handshake(from, frame, payload);
    else if (!from.node)
      good = false;
    else if (frame.operation == message_type::down_message)
      good = on_down(from, frame, payload);
    else if (frame.operation == message_type::monitor_message)
      good = on_monitor(from, frame, payload);
    else
      good = frame.operation == message_type::heartbeat || on_message(from, frame, payload);
  } catch (...) { // From a user's type, or there is no memory for it.
    log_lost("a message from another node cannot be read: " + text_of(std::current_exception()));
    good = true;
  }
  loop_.unit().proxy_registry_ptr(nullptr);
  reading_ = nullptr;
  if (good && (from.proxies >= max_proxies || instance.tbl().indirect_.size() > std::max(routes, max_proxies)))
    from.end("the peer sent too many actor handles");
  return good;
}

/// The process that connects sends its handshake twice. The second one says that it uses this connection, and has no other one.
bool link_broker::on_handshake(link& from, header& frame, std::string_view payload) {
  if (from.node || from.connects != (frame.operation == message_type::server_handshake))
    return false;
  if (!from.connects && !frame.has(header::select_connection_flag))
    return true;
  caf::node_id node;
  if (bounded_reader{&loop_.unit(), payload}(node) || !node)
    return false;
  // The ids of processes are no secret. A link must not take the id of another certificate's holder, unless that is a client.
  if (auto rival = link_to(node); rival && rival->certified_node() != from.certified_node()) {
    if (rival->is_of_client())
      rival->end("a node has the id of this client's process");
    else if (from.is_of_client() || (from.certified_node() && rival->certified_node()))
      return false;
  }
  if (!from.connects) {
    if (node == system().node())
      return false;
    auto earlier = link_to(node);
    if (earlier && earlier->connects && earlier->is_new() && system().node() < node) {
      from.end({}); // Both processes connected at the same time. Keep the connection that the lower CAF node id opened.
      return true;
    }
    if (earlier)
      earlier->end("the peer opened a new connection");
  }
  if (!forward(from, frame, payload))
    return false;
  from.node = instance.tbl().lookup_direct(from.connection());
  return true;
}

/// Called when the other process has accepted the connection and sent the id of its published actor.
void link_broker::finalize_handshake(const caf::node_id& node, caf::actor_id published, std::set<std::string>&) {
  if (published == caf::invalid_actor_id)
    reading_->connected(nullptr);
  else
    reading_->connected(node == system().node() ? system().registry().get(published) : proxies().get_or_put(node, published));
}

/// A client speaks only for its own process, and only with this one.
bool link_broker::may_route(const link& from, const caf::node_id& source, const caf::node_id& to) {
  return !from.is_of_client() || (source == from.node && to == system().node());
}

/// Lets CAF handle the frame.
bool link_broker::forward(link& from, header& frame, std::string_view payload) {
  std::vector<char> copy{payload.begin(), payload.end()};
  auto state = instance.handle(&loop_.unit(), from.connection(), frame, &copy);
  if (state == caf::io::basp::redundant_connection) // A link exists already, or the peer is this process.
    from.end({});
  return !requires_shutdown(state) || !from.is_open();
}

/// Handles a request to monitor an actor. If the actor belongs to a third process, this process relays the request, and sends a
/// down message if it loses the link to the third process.
bool link_broker::on_monitor(link& from, header& frame, std::string_view payload) {
  caf::node_id source, to;
  if (bounded_reader{&loop_.unit(), payload}(source, to) || !source || !to || !may_route(from, source, to))
    return false;
  if (to == system().node()) {
    if (source != from.node) // Routes are limited, and the monitor is removed together with its route.
      instance.tbl().add_indirect(from.node, source);
    return forward(from, frame, payload);
  }
  auto route = link_to(to);
  if (!route || route->relayed_monitors.size() >= max_proxies) {
    from.send_down(to, frame.dest_actor);
    return true;
  }
  route->relayed_monitors.emplace(from.node, frame.dest_actor);
  return forward(from, frame, payload);
}

/// Handles or relays the report that a remote actor has stopped. The actor's earlier messages were already delivered.
bool link_broker::on_down(link& from, header& frame, std::string_view payload) {
  caf::node_id source, to;
  caf::error reason;
  if (bounded_reader{&loop_.unit(), payload}(source, to, reason) || !may_route(from, source, to))
    return false;
  if (to != system().node()) {
    from.relayed_monitors.erase({to, frame.source_actor});
    return !link_to(to) || forward(from, frame, payload);
  }
  proxies().erase(source, frame.source_actor, std::move(reason));
  return true;
}

bool link_broker::on_message(link& from, header& frame, std::string_view payload) {
  bounded_reader source{&loop_.unit(), payload};
  caf::node_id sender_node, to; // Not copies of `from.node`: reading into a copy would change the shared original.
  auto is_routed = frame.operation == message_type::routed_message;
  if (!is_routed)
    sender_node = from.node;
  else if (source(sender_node, to) || !sender_node || !to || from.is_of_client())
    return false;
  caf::strong_actor_ptr sender;
  if (frame.source_actor != caf::invalid_actor_id)
    sender = sender_node == system().node() ? system().registry().get(frame.source_actor)
                                            : proxies().get_or_put(sender_node, frame.source_actor);
  if (!is_routed || to == system().node()) {
    deliver(from, frame, std::move(sender), source);
    return true;
  }
  auto route = link_to(to); // At most one process forwards a message, so that it cannot travel in a circle.
  auto problem = route ? route->check_capacity() : caf::error{caf::sec::request_receiver_down};
  if (!problem)
    return forward(from, frame, payload);
  log_lost("a message cannot be forwarded to a third node: " + text_of(problem));
  refuse(sender, caf::message_id{frame.operation_data}, problem);
  return true;
}

/// Drops a message that cannot be read, and refuses such a request. The link stays open, because it carries other messages.
void link_broker::deliver(link& from, const header& frame, caf::strong_actor_ptr sender, bounded_reader& source) {
  caf::message_id number{frame.operation_data};
  if (number.is_response())
    from.forget_request(frame.dest_actor, number);
  std::vector<caf::strong_actor_ptr> stages;
  caf::message content;
  auto problem = source(stages);
  if (!problem) { // Read even if the receiver is gone, because later messages may refer to this pvalue by number.
    block_transfer repeated{from.received()};
    problem = source.read(content);
  }
  // Drop frames for named receivers, which would reach CAF's internal actors. Also drop stream messages, because CAF does not
  // check their types.
  auto is_offered = !frame.has(header::named_receiver_flag) && (number.is_normal_message() || number.is_urgent_message());
  auto receiver = is_offered ? system().registry().get(frame.dest_actor) : nullptr;
  if (!receiver)
    return is_offered ? refuse(sender, number) : void();
  if (from.is_of_client() && (number.is_response() || !stages.empty()))
    return;
  // A certificate proves only the last hop of a routed message.
  auto is_relayed_hello = from.certified_node() && frame.operation == message_type::routed_message && !content.empty()
                          && content.match_element<message<schema::Hello>>(0);
  if (!problem
      && (is_relayed_hello || !(content.empty() ? !from.is_of_client() : may_send(from.certified_node(), *content.cvals())))) {
    log_lost("a message is dropped, because the certificate of its sender does not permit it");
    return refuse(sender, number);
  }
  if (problem) {
    log_lost("a message from another node cannot be read: " + text_of(problem));
    if (!number.is_response())
      return is_hosted(*receiver->get()) ? report_loss(sender, *receiver->get(), number, problem)
                                         : refuse(sender, number, problem);
    content = caf::make_message(problem); // The receiver waits for it.
  }
  unlink_on_exit(content, receiver->get());
  if (!apply_link_message(content, receiver->get()))
    receiver->enqueue(caf::make_mailbox_element(std::move(sender), number, std::move(stages), std::move(content)), &loop_.unit());
}

// -- remote_link.hpp ------------------------------------------------------------------

namespace {

link_broker::proxy* proxy_of(const caf::strong_actor_ptr& actor) {
  return actor ? dynamic_cast<link_broker::proxy*>(actor->get()) : nullptr;
}

void open_in_loop(caf::actor_system& system, peer_connection with, caf::strong_actor_ptr published,
                  remote_link::when_connected then) {
  loop_scheduler::of(system).post(
    loop_task{[&system, with = std::move(with), published = std::move(published), then = std::move(then)]() mutable {
      link_broker::of(system).open(std::move(with), std::move(published), std::move(then));
    }});
}

} // namespace

void remote_link::accept(caf::actor_system& system, peer_connection with, caf::strong_actor_ptr published) {
  open_in_loop(system, std::move(with), std::move(published), nullptr);
}

void remote_link::connect(caf::actor_system& system, peer_connection with, when_connected then) {
  open_in_loop(system, std::move(with), nullptr, std::move(then));
}

void remote_link::close_of(const caf::strong_actor_ptr& actor) {
  if (auto* found = proxy_of(actor); found && found->route)
    loop_scheduler::of(*actor->home_system).post(loop_task{[route = found->route] { route->end({}); }});
}

bool remote_link::is_gone(const caf::strong_actor_ptr& actor) {
  auto* found = proxy_of(actor);
  return found && found->getf(caf::abstract_actor::is_terminated_flag);
}

std::chrono::milliseconds remote_link::silence_of(const caf::strong_actor_ptr& actor) {
  auto* found = proxy_of(actor);
  return found && found->route ? found->route->silence() : std::chrono::milliseconds{0};
}

} // namespace synod
