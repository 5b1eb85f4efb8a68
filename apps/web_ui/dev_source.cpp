#include "synod/apps/web_ui/dev_source.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/actors/transport/loop_scheduler.hpp"
#include "synod/actors/transport/tcp.hpp"
#include "synod/apps/web_ui/steps/reply_text.hpp"

#include <spdlog/fmt/fmt.h>

#include <poll.h>
#include <unistd.h>

#include <expected>
#include <thread>

namespace synod {

namespace {

constexpr size_t max_shown_reply_bytes = 64u << 10;
constexpr std::chrono::milliseconds typed_command_timeout{15'000};

/// Returns the first reply, or the start of a long one. The error says why there is none.
std::expected<std::string, const char*> await_reply(int socket) {
  std::string received;
  for (pollfd readable{socket, POLLIN, 0}; received.size() < max_shown_reply_bytes && !first_reply_as_text(received);) {
    char bytes[4096];
    if (::poll(&readable, 1, typed_command_timeout.count()) <= 0)
      return std::unexpected{"the web UI has stopped waiting"};
    auto size = ::read(socket, bytes, sizeof bytes);
    if (size <= 0)
      return std::unexpected{"connection closed"};
    received.append(bytes, static_cast<size_t>(size));
  }
  return received;
}

/// Returns the address by which the gateway knows this client.
std::string own_address(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  ::getsockname(socket, reinterpret_cast<sockaddr*>(&address), &size);
  return to_string(endpoint_of(address));
}

} // namespace

dev_source::dev_source(std::shared_ptr<const cluster> config, loop_scheduler& loop, cluster_controls controls)
  : health_source{std::move(config), frame_limits}, loop_{loop}, controls_{std::move(controls)} {}

void dev_source::start(std::function<void(const std::string&)> print) {
  loop_.post(loop_task{[self = shared_from_this(), print = std::move(print)] {
    self->recorder_.start({.now = [&source = *self] { return source.elapsed(); }, .names = self->config_, .print = print});
  }});
}

void dev_source::on_start(const node_description& node) {
  loop_.post(loop_task{[=, this] { recorder_.on_start(node.name, node.roles); }});
}

void dev_source::on_role(const std::string& node, const std::string& role, const caf::actor& spawned) {
  loop_.post(loop_task{[=, this] { recorder_.adopt(spawned, {node, role}); }});
}

void dev_source::on_link(const std::string& node, const std::string& other, bool is_connected) {
  loop_.post(loop_task{[=, this] { recorder_.set_connected(node, other, is_connected); }});
}

void dev_source::on_event(const event& reported) {
  if (step_observer::current) // The observer is null in other threads, and between two windows.
    recorder_.on_event(reported);
}

void dev_source::on_stop(const std::string& node) {
  loop_.post(loop_task{[=, this] { recorder_.on_stop(node, "is stopped"); }});
}

/// Samples also without a viewer, so that the curves cover the whole recording.
void dev_source::on_tick(const context& port) {
  recorder_.on_tick();
  sample(port);
}

void dev_source::serve(const context& port, const http::request& received, const responder& respond) {
  if (received.path != "/data/act" || received.method != "POST")
    return health_source::serve(port, received, respond);
  auto parameters = received.parameters;
  respond(act(parameters["action"], parameters["node"], parameters["argument"]));
}

http::response dev_source::act(const std::string& action, const std::string& node, const std::string& command) {
  if (!config_->find(node) || (action != "send" && action != "stop" && action != "start"))
    return http::plain_response(400, "expected the action send, stop or start, and the name of a node");
  if (auto problem = action == "send" ? check_typed_command(command) : std::nullopt)
    return http::plain_response(400, *problem);
  if (action == "send" && config_->resp_tls)
    return http::plain_response(400, "the Redis ports need TLS, so use redis-cli --tls");
  if ((action == "send" ? commands_ : switches_.size()) >= max_actions)
    return http::plain_response(429, "too many actions are in flight", "Retry-After: 1\r\n");
  recorder_.open_window();
  if (action == "send")
    return http::json_response(fmt::format(R"({{"frame":{}}})", send(node, command)));
  switches_.emplace_back(node, action == "start");
  if (switches_.size() == 1)
    switch_next_node();
  return http::json_response("{}");
}

/// Uses the Redis port like any other client, so the web UI gains no rights that the users file denies. Returns the number of the
/// command's frame.
uint64_t dev_source::send(const std::string& node, const std::string& command) {
  auto sent = recorder_.on_client_send(node, command);
  auto work = [this, node, sent, line = command + "\r\n"]() -> loop_result {
    auto to = controls_.clients_at(node, "resp");
    auto connected = to ? connect_to(*to, typed_command_timeout) : caf::sec::cannot_connect_to_node;
    if (!connected)
      return [this, sent] { recorder_.on_refused_connection(sent); };
    // The loop sends the command, so that the gateway cannot read it before the recorder watches.
    loop_.post(loop_task{[self = shared_from_this(), sent, line, socket = *connected] {
      self->recorder_.open_window();
      self->recorder_.watch_client(sent, own_address(socket));
      ::send(socket, line.data(), line.size(), MSG_NOSIGNAL);
    }});
    return [this, sent, socket = *connected, reply = await_reply(*connected)] {
      ::close(socket);
      reply ? recorder_.on_client_reply(sent, *reply) : recorder_.on_missing_reply(sent, reply.error());
    };
  };
  ++commands_;
  run_in_thread(work, [this] { --commands_; });
  return sent;
}

void dev_source::switch_next_node() {
  auto work = [this, next = switches_.front()]() -> loop_result {
    return [this, problem = controls_.set_running(next.first, next.second)] {
      if (problem)
        recorder_.note("failure", text_of(problem));
    };
  };
  run_in_thread(work, [this] {
    switches_.pop_front();
    if (!switches_.empty())
      switch_next_node();
  });
}

/// Calls the result of `work` in the loop, and then `finish`.
void dev_source::run_in_thread(std::function<loop_result()> work, const std::function<void()>& finish) try {
  std::thread{[self = shared_from_this(), work = std::move(work), finish] {
    self->loop_.post(loop_task{[self, finish, record = work()] {
      record();
      finish();
    }});
  }}.detach();
} catch (const std::system_error& failure) {
  recorder_.note("failure", std::string{"cannot start a thread: "} + failure.what());
  finish();
}

} // namespace synod
