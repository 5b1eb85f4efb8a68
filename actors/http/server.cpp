#include "synod/actors/http/server.hpp"

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <charconv>
#include <optional>

namespace synod::http {

namespace {

namespace beast = boost::beast::http;

/// Converts Boost's own view, whose type depends on its version.
std::string_view standard_view(auto text) {
  return {text.data(), text.size()};
}

/// Removes and returns the text before `separator`, and removes the separator too.
std::string_view take_until(std::string_view& text, char separator) {
  auto taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), taken.size() + 1));
  return taken;
}

/// Returns the text without percent escapes, or `nullopt` if one is malformed.
std::optional<std::string> unescape(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%') {
      auto* digits = text.data() + i + 1;
      if (text.size() - i < 3 || std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
        return std::nullopt;
      i += 2;
    }
    plain += static_cast<char>(byte);
  }
  return plain;
}

/// Sets the path and the parameters. Returns false if the target is malformed.
bool read_target(std::string_view target, request& to) {
  for (std::string_view scheme : {"http://", "https://"}) // Proxies send whole addresses.
    if (target.starts_with(scheme))
      target.remove_prefix(std::min(target.size(), target.find('/', scheme.size())));
  to.path = take_until(target, '?');
  while (!target.empty()) {
    auto pair = take_until(target, '&');
    auto name = unescape(take_until(pair, '='));
    auto value = unescape(pair);
    if (!name || !value)
      return false;
    if (!name->empty())
      to.parameters[*name] = *value;
  }
  return to.path.starts_with('/');
}

} // namespace

server::server(sockets& transport, size_t max_trusted, std::function<time_point()> now, handler on_request)
  : transport_{transport}, max_trusted_{max_trusted}, now_{std::move(now)}, on_request_{std::move(on_request)} {
  transport_.events(this);
}

server::connection* server::find(uint64_t id) {
  auto found = clients_.find(id);
  return found == clients_.end() ? nullptr : &found->second;
}

bool server::on_connect(uint64_t id, std::string remote, std::string, std::string&) {
  clients_.emplace(id, connection{std::move(remote), now_() + request_timeout});
  transport_.set_unauthenticated(id, true);
  return true;
}

void server::on_bytes(uint64_t id, std::string_view bytes) {
  auto* client = find(id);
  if (!client || client->is_last)
    return;
  client->deadline = std::min(client->deadline, now_() + request_timeout);
  client->received_bytes += bytes.size();
  client->input += bytes;
  serve(id);
}

void server::on_end(uint64_t id) {
  if (auto* client = find(id))
    client->has_ended = true;
  serve(id);
}

/// Looks the client up after each step, because sending may close the connection.
void server::serve(uint64_t id) {
  auto* client = find(id);
  if (!client || std::exchange(client->is_served, true))
    return;
  for (auto continues = true; continues && client; client = find(id))
    continues = step(id, *client);
  if (client)
    client->is_served = false;
}

/// Returns whether another step may follow at once.
bool server::step(uint64_t id, connection& client) {
  if (client.is_finishing)
    return false;
  auto waits = client.awaits_response || transport_.unsent_bytes(id) > 0;
  transport_.read(id, !waits);
  if (waits)
    return false;
  client.input.erase(0, client.input.find_first_not_of("\r\n")); // Empty lines may precede a request (RFC 9112, 2.2).
  if (!client.is_last && !client.input.empty() && start_request(id, client))
    return true;
  if (client.is_last || client.has_ended) {
    client.is_finishing = true;
    client.deadline = now_() + linger_time;
    transport_.finish(id);
  }
  return false;
}

/// Returns false if the next request is incomplete. Parses from the request's start each time, which the header limit makes
/// cheap.
bool server::start_request(uint64_t id, connection& client) {
  beast::request_parser<beast::empty_body> parser;
  parser.header_limit(2 * max_header_bytes); // The limit below is exact; Beast's depends on its version.
  boost::beast::error_code failure;
  auto used = parser.put(boost::asio::buffer(client.input.data(), std::min(client.input.size(), max_header_bytes)), failure);
  if (failure == beast::error::need_more && client.input.size() < max_header_bytes && !client.has_ended)
    return false;
  request received;
  if (failure == beast::error::need_more && client.input.size() >= max_header_bytes)
    refuse(id, client, 431, fmt::format("the request is larger than {} bytes", max_header_bytes));
  else if (failure == beast::error::body_limit || (!failure && !parser.is_done()))
    refuse(id, client, 413, "requests to this port have no body");
  else if (failure)
    refuse(id, client, 400, "malformed request: " + failure.message());
  else if (!read_target(standard_view(parser.get().target()), received))
    refuse(id, client, 400, "malformed request: expected a path that starts with /, and valid percent escapes");
  else {
    auto& head = parser.get();
    received.method = standard_view(head.method_string());
    received.authorization = standard_view(head[beast::field::authorization]);
    received.host = standard_view(head[beast::field::host]);
    received.origin = standard_view(head[beast::field::origin]);
    received.token = standard_view(head["Synod-Token"]);
    received.remote = client.remote;
    client.input.erase(0, used);
    client.omits_body = head.method() == beast::verb::head;
    client.is_last = !head.keep_alive() || head.version() < 11 || ++client.requests >= max_requests
                     || (!client.is_trusted && client.received_bytes >= max_unauthenticated_bytes);
    client.awaits_response = true;
    client.deadline = now_() + request_timeout;
    on_request_(id, received);
  }
  return true;
}

void server::refuse(uint64_t id, connection& client, unsigned status, const std::string& why) {
  ++bad_requests_;
  client.awaits_response = true;
  client.omits_body = false;
  respond(id, {.status = status, .body = why + "\n", .closes = true});
}

void server::respond(uint64_t id, const response& reply) {
  auto* client = find(id);
  if (!client || !std::exchange(client->awaits_response, false))
    return;
  client->is_last |= reply.closes;
  auto bytes = fmt::format("HTTP/1.1 {} {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nCache-Control: no-store\r\n"
                           "X-Content-Type-Options: nosniff\r\n{}{}\r\n{}",
                           reply.status, standard_view(beast::obsolete_reason(beast::int_to_status(reply.status))),
                           reply.content_type, reply.body.size(), reply.headers, client->is_last ? "Connection: close\r\n" : "",
                           client->omits_body ? std::string_view{} : reply.body);
  transport_.send(id, bytes);
  if (client = find(id); client) {
    auto is_idle = client->input.empty() && transport_.unsent_bytes(id) == 0;
    client->deadline = now_() + (is_idle ? idle_timeout : request_timeout);
  }
  serve(id);
}

void server::trust(uint64_t id) {
  auto trusted = std::count_if(clients_.begin(), clients_.end(), [](auto& entry) { return entry.second.is_trusted; });
  if (auto* client = find(id); client && static_cast<size_t>(trusted) < max_trusted_ && !std::exchange(client->is_trusted, true))
    transport_.set_unauthenticated(id, false);
}

void server::on_tick() {
  std::vector<uint64_t> late;
  auto now = now_();
  for (auto& [id, client] : clients_)
    if (now >= client.deadline)
      late.push_back(id);
  for (auto id : late) {
    auto* client = find(id);
    if (client && !client->input.empty() && !client->is_last && !client->awaits_response && transport_.unsent_bytes(id) == 0)
      refuse(id, *client, 408, fmt::format("the request was not complete within {} s", request_timeout.count()));
    else
      transport_.close(id);
  }
}

} // namespace synod::http
