#include "synod/actors/transport/basp_link.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/hosted_flag.hpp"
#include "synod/actors/role/hosting/message_types.hpp"
#include "synod/actors/transport/basp_codec.hpp"
#include "synod/actors/transport/link_broker.hpp"
#include "synod/actors/transport/link_rights.hpp"
#include "synod/actors/transport/message_writer.hpp"
#include "synod/messages/roles.hpp"

namespace synod {

namespace basp = caf::io::basp;

namespace {

/// A link with more unsent bytes drops envelopes. The leader's flow control cannot see the queue of a relay.
constexpr size_t max_relayed_bytes = 64u << 20;

/// Returns whether sending may be delayed by a few turns. Only decisions may, so that this host can reply to its own clients
/// first.
bool may_wait(const caf::type_erased_tuple& frequent) {
  return frequent.size() > 1 && frequent.get_as<caf::atom_value>(0) == decision_atom::value;
}

/// Without these small messages, an actor would wait for its timeout, or keep running without an owner.
bool must_not_be_dropped(const caf::mailbox_element& envelope, const caf::message& content) {
  return envelope.mid.is_response() ? content.match_elements<caf::error>() || content.match_elements<caf::strong_actor_ptr>()
                                    : content.match_elements<caf::exit_msg>();
}

} // namespace

basp_link::basp_link(link_broker& broker, peer_connection with, int64_t handle, remote_link::when_connected then)
  : link_socket{loop_scheduler::of(broker.system()), std::move(with)},
    handle{handle},
    connects{then != nullptr},
    broker_{broker},
    broker_reference_{broker.ctrl()},
    unit_{loop_scheduler::of(broker.system()).unit()},
    then_{std::move(then)} {}

void basp_link::connected(const caf::strong_actor_ptr& other) {
  if (auto then = std::exchange(then_, nullptr))
    then(other);
}

// -- sending --------------------------------------------------------------------------

caf::error basp_link::check_capacity() const {
  return lanes_.is_background_full() ? link_full_error() : caf::error{};
}

/// Small values on an idle link skip their queue, which saves a copy.
std::vector<char>& basp_link::buffer_for(link_lane lane, size_t bytes) {
  auto fits = lane == link_lane::values && !lanes_.has_values() && output().size() + bytes <= lane_turns::chunk_bytes;
  return lane == link_lane::control || fits ? output() : lanes_.buffer(lane);
}

bool basp_link::send_frequent(caf::actor_id to, const caf::mailbox_element& element) {
  auto& sender = *element.sender;
  if (!is_open() || !element.mid.is_async() || !element.stages.empty() || is_hosted(*sender.get())
      || lanes_.has_sender(sender.id()))
    return false;
  header frame{basp::message_type::direct_message, 0, 0, element.mid.integer_value(), sender.id(), to};
  auto start = output().size();
  auto is_control = false;
  auto choose_buffer = [&](link_lane lane, size_t bytes) -> auto& {
    is_control = lane == link_lane::control;
    return buffer_for(lane, bytes);
  };
  if (!basp_codec::write_frequent(choose_buffer, frame, element.content(), sent_))
    return false;
  if (is_control && sent_frames_)
    sent_frames_->shorten(output(), start);
  note_output(!may_wait(element.content()));
  end_if_overfull();
  return true;
}

caf::error basp_link::send(const caf::abstract_actor& to, const caf::mailbox_element& envelope, const caf::message& content) {
  auto& sender = envelope.sender;
  auto is_own = sender && sender->node() == unit_.system().node();
  auto is_protocol = is_protocol_message(content) && !(sender && is_hosted(*sender->get()));
  if (auto problem = check_sendable(unit_.system(), content))
    return problem;
  if (!is_protocol && !must_not_be_dropped(envelope, content))
    if (auto problem = check_capacity())
      return problem;
  auto follows_sender = is_own && lanes_.has_sender(sender->id());
  auto lane = is_protocol && to.node() == node && !follows_sender ? lane_of(content) : link_lane::background;
  std::optional<block_transfer> with_references;
  if (lane == link_lane::values && is_envelope(content)) {
    if (queued_bytes() > max_relayed_bytes)
      return runtime_failure("the link to a relay has " + std::to_string(max_relayed_bytes >> 20)
                             + " MiB of unsent messages; Paxos repeats the value directly");
    with_references.emplace(sent_, content.get_as<message<schema::Pvalue>>(1).content(), true);
  }
  auto start = output().size();
  if (auto problem = write(lane == link_lane::control ? output() : lanes_.buffer(lane), to, envelope, content))
    return problem;
  if (lane == link_lane::control && sent_frames_)
    sent_frames_->shorten(output(), start);
  if (is_own && (!is_protocol || (follows_sender && to.node() == node))) // A reply to a third process must not slow down a role.
    lanes_.note_sender(sender->id());
  if (is_own && envelope.mid.is_request() && requests_.size() < max_requests)
    requests_[{sender->id(), envelope.mid.response_id().integer_value()}] = caf::weak_actor_ptr{sender.get()};
  note_output(true);
  end_if_overfull();
  return {};
}

caf::error basp_link::write(std::vector<char>& buffer, const caf::abstract_actor& to, const caf::mailbox_element& envelope,
                            const caf::message& content) {
  auto& sender = envelope.sender;
  auto& source = sender ? sender->node() : unit_.system().node();
  auto is_direct = to.node() == node && source == unit_.system().node();
  auto type = is_direct ? basp::message_type::direct_message : basp::message_type::routed_message;
  header frame{type, 0, 0, envelope.mid.integer_value(), sender ? sender->id() : caf::invalid_actor_id, to.id()};
  caf::error problem;
  auto payload = caf::make_callback([&](caf::serializer& sink) -> caf::error {
    problem = is_direct ? sink(envelope.stages) : sink(source, to.node(), envelope.stages);
    message_writer writer{sink};
    return problem ? problem : problem = content.save(writer); // `writer(content)` would lose the error.
  });
  auto start = buffer.size();
  try {
    basp::instance::write(&unit_, buffer, frame, &payload);
  } catch (...) { // From a user's `inspect`. Half a frame would break the link.
    problem = caf::make_error(caf::sec::runtime_error, text_of(std::current_exception()));
  }
  if (!problem && buffer.size() - start > max_frame_bytes)
    problem =
      caf::make_error(caf::sec::invalid_argument, "the message is larger than " + std::to_string(max_frame_bytes >> 20) + " MiB");
  if (problem)
    buffer.resize(start);
  return problem;
}

void basp_link::send_down(const caf::node_id& third, caf::actor_id actor) {
  header frame{basp::message_type::down_message, 0, 0, 0, actor, caf::invalid_actor_id};
  caf::error reason{caf::exit_reason::remote_link_unreachable};
  auto payload = caf::make_callback([&](caf::serializer& sink) -> caf::error { return sink(third, node, reason); });
  basp::instance::write(&unit_, caf_output(), frame, &payload);
  note_output(true);
}

void basp_link::write_queued_chunk() {
  lanes_.take_chunk([this](const lane_queues::chunk& next) {
    auto receiver = next.lane == link_lane::values ? values_receiver : background_receiver;
    header envelope{
      basp::message_type::direct_message, header::named_receiver_flag, static_cast<uint32_t>(next.bytes.size()), 0, 0, receiver};
    if (!next.is_whole)
      basp::instance::write(&unit_, output(), envelope);
    output().insert(output().end(), next.bytes.begin(), next.bytes.end());
  });
}

void basp_link::on_heartbeat(bool idle) {
  ++heartbeats_;
  if (!node && !is_new())
    return end("no handshake was received");
  if (node && (!std::exchange(has_announced_differences_, true) || idle)) {
    header beat{basp::message_type::heartbeat, reads_differences_flag, 0, 0, caf::invalid_actor_id, caf::invalid_actor_id};
    basp::instance::write(&unit_, output(), beat);
  }
}

// -- receiving ------------------------------------------------------------------------

std::optional<size_t> basp_link::read(std::string_view bytes) {
  if (!has_announced_differences_ || !frame_history::is_difference(bytes))
    return read_frame(bytes, false);
  auto expanded = received_frames_.expand(bytes);
  if (!expanded || (expanded->used_bytes > 0 && read_frame(expanded->frame, true) != expanded->frame.size()))
    return std::nullopt;
  return expanded->used_bytes;
}

std::optional<size_t> basp_link::read_frame(std::string_view bytes, bool is_in_chunk) {
  if (bytes.size() < basp::header_size)
    return 0;
  auto frame = basp_codec::read_header(bytes);
  if (!basp::valid(frame) || frame.payload_len > max_frame_bytes)
    return std::nullopt;
  auto size = basp::header_size + frame.payload_len;
  if (bytes.size() < size)
    return 0;
  if (frame.operation == basp::message_type::heartbeat && frame.has(reads_differences_flag) && !sent_frames_)
    sent_frames_.emplace();
  auto payload = bytes.substr(basp::header_size, frame.payload_len);
  auto is_value = frame.dest_actor == values_receiver;
  auto is_chunk = frame.has(header::named_receiver_flag) && (is_value || frame.dest_actor == background_receiver);
  auto good = is_chunk ? !is_in_chunk && read_chunk(is_value ? incomplete_value_ : incomplete_background_, payload)
                       : deliver_frequent(frame, payload) || broker_.on_frame(*this, frame, payload);
  return good ? std::optional{size} : std::nullopt;
}

/// Returns false if the broker has to handle the frame. This includes each sender's first message, because only the broker
/// creates proxies.
bool basp_link::deliver_frequent(const header& frame, std::string_view payload) {
  if (frame.operation != basp::message_type::direct_message || frame.flags != 0
      || frame.operation_data != caf::make_message_id().integer_value())
    return false;
  if (!last_sender_ || last_sender_->id() != frame.source_actor)
    last_sender_ = broker_.proxies().get(node, frame.source_actor);
  auto element = last_sender_ ? basp_codec::read_frequent(payload, received_) : nullptr;
  if (!element)
    return false;
  element->sender = last_sender_;
  if (is_of_client() && !may_send(certified_node(), element->content())) // No hello is a frequent message.
    return true;
  if (auto receiver = unit_.system().registry().get(frame.dest_actor))
    receiver->enqueue(std::move(element), &unit_);
  return true;
}

/// Returns false if the chunks contain a malformed frame.
bool basp_link::read_chunk(std::string& incomplete, std::string_view chunk) {
  constexpr size_t max_idle_bytes = 1u << 20;
  incomplete.append(chunk);
  size_t used = 0;
  std::optional<size_t> size = 0;
  while (is_open() && (size = read_frame(std::string_view{incomplete}.substr(used), true)) > 0u)
    used += *size;
  incomplete.erase(0, used);
  if (used > 0 && incomplete.capacity() > max_idle_bytes)
    incomplete.shrink_to_fit();
  return size.has_value();
}

void basp_link::on_end(const std::string& why) {
  for (auto& [request, sender] : std::exchange(requests_, {}))
    if (auto alive = sender.lock())
      alive->enqueue(nullptr, caf::message_id{request.second}, caf::make_message(caf::error{caf::sec::request_receiver_down}),
                     nullptr);
  broker_.on_link_end(*this, why);
  connected(nullptr);
}

void basp_link::release_buffers() {
  lanes_ = {};
  last_sender_ = nullptr;
  broker_reference_ = nullptr; // Proxies in the broker's mailbox keep this link, which would form a cycle.
  incomplete_value_.erase().shrink_to_fit();
  incomplete_background_.erase().shrink_to_fit();
  sent_ = received_ = {};
  sent_frames_.reset();
  std::exchange(received_frames_, {}); // Assigning would keep the memory of its strings.
}

} // namespace synod
