// An HTTP port with its threads.
#pragma once

#include <synod/synod.hpp>

#include <httplib.h>

#include <thread>

namespace routes {

/// Turns the exceptions of handlers into statuses. Each connection occupies one of `threads` while it is open, so clients that
/// you do not trust need a reverse proxy.
class http_port : public httplib::Server {
public:
  static constexpr size_t max_body_bytes = 4096;

  explicit http_port(size_t threads) {
    new_task_queue = [threads] { return new httplib::ThreadPool{threads}; };
    set_payload_max_length(max_body_bytes);
    set_keep_alive_max_count(1); // The unread body of a refused request must not count as the next request.
    set_pre_routing_handler(refuse_unsupported);
    set_tcp_nodelay(true);
    set_socket_options([](int socket) { // The default would let a second server share the port.
      const int on = 1;
      ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    });
    set_exception_handler([](auto&, httplib::Response& response, const std::exception_ptr& why) { report(why, response); });
  }
  /// Waits for the running handlers.
  ~http_port() override {
    close();
    if (listener_.joinable())
      listener_.join();
  }

  /// Call it after all handlers are set. Throws `std::runtime_error`.
  void start(const std::string& host, uint16_t port) {
    if (!bind_to_port(host, port))
      throw std::runtime_error{"cannot listen at " + host + ":" + std::to_string(port)};
    listener_ = std::thread{[this] { listen_after_bind(); }};
    while (!is_running()) // An earlier `stop` would have no effect.
      std::this_thread::yield();
  }

  /// Accepts no further connection. Later calls do nothing.
  void close() {
    if (!std::exchange(is_closed_, true))
      stop();
  }

private:
  /// Chunked and compressed bodies would evade the limit. An Origin means that a web page has sent the request.
  static HandlerResponse refuse_unsupported(const httplib::Request& request, httplib::Response& response) {
    auto has = [&](const char* header) { return request.has_header(header); };
    auto is_plain = !has("Transfer-Encoding") && !has("Content-Encoding") && !request.is_multipart_form_data();
    auto lacks_length = (request.method == "PUT" || request.method == "POST") && !has("Content-Length");
    if (is_plain && !lacks_length && !has("Origin") && !has("Range"))
      return HandlerResponse::Unhandled;
    response.status = 400;
    response.set_content("expected a plain body with a Content-Length, and neither Origin nor Range\n", "text/plain");
    return HandlerResponse::Handled;
  }

  static void report(const std::exception_ptr& failure, httplib::Response& response) {
    auto reply = [&](int status, const std::exception& why) {
      response.status = status;
      response.set_content(why.what() + std::string{"\n"}, "text/plain");
    };
    try {
      std::rethrow_exception(failure);
    } catch (const std::invalid_argument& why) {
      reply(400, why);
    } catch (const synod::command_error& why) {
      reply(409, why);
    } catch (const synod::not_performed& why) { // The client may repeat its request, also at another server.
      reply(503, why);
    } catch (const synod::outcome_unknown& why) { // A write may still take effect.
      reply(504, why);
    } catch (const std::exception& why) {
      reply(500, why);
    }
  }

  std::thread listener_;
  bool is_closed_ = false;
};

} // namespace routes
