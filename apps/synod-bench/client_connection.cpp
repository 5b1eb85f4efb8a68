#include "client_connection.hpp"

#include <algorithm>
#include <mutex>
#include <utility>

namespace synod::bench {

namespace {

std::string text_of(const caf::error& why) {
  auto what = fault_of(why);
  return what == client_fault::not_performed     ? "(not-performed)"
         : what == client_fault::outcome_unknown ? "(outcome-unknown)"
                                                 : "(client-ended)";
}

} // namespace

// -- passing responses between threads ----------------------------------------------

struct actor_bridge::inbox {
  std::mutex mutex;
  std::vector<std::pair<uint64_t, caf::message>> replies;
  uv_async_t* wake = nullptr; // null after `close`
};

class actor_bridge::requester : public caf::monitorable_actor {
public:
  requester(caf::actor_config& config, std::shared_ptr<inbox> into) : caf::monitorable_actor{config}, into_{std::move(into)} {}

  void enqueue(caf::mailbox_element_ptr what, caf::execution_unit*) override {
    auto number = what->mid.request_id().integer_value();
    auto content = what->move_content_to_message();
    std::lock_guard guard{into_->mutex};
    into_->replies.emplace_back(number, std::move(content));
    if (into_->wake)
      uv_async_send(into_->wake);
  }

private:
  std::shared_ptr<inbox> into_;
};

actor_bridge::actor_bridge(uv_loop_t& loop, caf::actor_system& system) : inbox_{std::make_shared<inbox>()} {
  uv_async_init(&loop, &wake_, [](uv_async_t* handle) { static_cast<actor_bridge*>(handle->data)->on_wake(); });
  wake_.data = this;
  inbox_->wake = &wake_;
  caf::actor_config config;
  requester_ = caf::make_actor<requester, caf::actor>(system.next_actor_id(), system.node(), &system, config, inbox_);
}

actor_bridge::~actor_bridge() = default;

void actor_bridge::close() {
  std::lock_guard guard{inbox_->mutex};
  if (std::exchange(inbox_->wake, nullptr))
    uv_close(reinterpret_cast<uv_handle_t*>(&wake_), nullptr);
}

uint64_t actor_bridge::ask(client_connection& by, const session_actor& to, bool read, const operation_writer& operations) {
  auto number = ++last_;
  pending_.emplace(number, &by);
  auto what = packed(operations);
  caf::actor_cast<caf::abstract_actor*>(to)->enqueue(
    caf::actor_cast<caf::strong_actor_ptr>(requester_), caf::make_message_id(number),
    read ? caf::make_message(query_atom_v, what) : caf::make_message(perform_atom_v, what), nullptr);
  return number;
}

void actor_bridge::on_wake() {
  std::vector<std::pair<uint64_t, caf::message>> replies;
  {
    std::lock_guard guard{inbox_->mutex};
    replies.swap(inbox_->replies);
  }
  std::vector<client_connection*> free;
  for (auto& [number, content] : replies)
    if (auto found = pending_.extract(number)) {
      found.mapped()->on_reply(number, content);
      if (std::find(free.begin(), free.end(), found.mapped()) == free.end())
        free.push_back(found.mapped());
    }
  for (auto* connection : free)
    connection->on_capacity();
}

// -- a connection -------------------------------------------------------------------

void client_connection::connect() {
  connected_ = true;
  owner_.on_connected(*this);
}

void client_connection::append(const command& command, clock::time_point due) {
  if (command.read)
    reads_.operations.command({"GET", command.key});
  else
    writes_.operations.command({"SET", command.key, command.value});
  (command.read ? reads_ : writes_).due.push_back(due);
  ++in_flight_;
}

void client_connection::flush() {
  send(false, writes_);
  send(true, reads_);
}

void client_connection::send(bool read, batch& what) {
  if (what.due.empty())
    return;
  auto number = bridge_.ask(*this, to_, read, what.operations);
  pending_.emplace(number, pending_request{read, std::exchange(what.due, {})});
  what.operations.clear();
}

std::deque<connection::sent> client_connection::unanswered() const {
  std::deque<sent> all;
  for (auto& [number, pending] : pending_)
    for (auto due : pending.due)
      all.push_back({pending.read, due});
  return all;
}

void client_connection::on_reply(uint64_t number, const caf::message& content) {
  auto found = pending_.extract(number);
  if (!found)
    return;
  auto& [read, due] = found.mapped();
  in_flight_ -= due.size();
  auto* replies = content.match_elements<message<schema::Replies>>() ? &content.get_as<message<schema::Replies>>(0) : nullptr;
  auto failure = replies ? std::optional<std::string>{} : text_of(content.get_as<caf::error>(0));
  for (unsigned i = 0; i < due.size(); ++i) {
    auto error = failure;
    if (replies && (*replies)->getReplies()[i].isError())
      error = (*replies)->getReplies()[i].getError().cStr();
    owner_.on_answered(read, due[i], error);
  }
}

} // namespace synod::bench
