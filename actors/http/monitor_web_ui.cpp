// The part of the HTTP port that decides who may use the web UI.
#include "synod/actors/http/monitor_actor.hpp"

#include "synod/actors/role/cluster.hpp"

#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <spdlog/fmt/ranges.h>

#include <array>

namespace synod::http {

namespace {

constexpr const char* web_ui_headers = "Content-Security-Policy: default-src 'none'; script-src 'self'; connect-src 'self'; "
                                       "style-src 'self' 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; "
                                       "frame-ancestors 'none'\r\n"
                                       "Cross-Origin-Resource-Policy: same-origin\r\nReferrer-Policy: same-origin\r\n";

} // namespace

std::string monitor_actor::random_token() {
  std::array<unsigned char, 16> bytes{};
  if (::RAND_bytes(bytes.data(), bytes.size()) != 1)
    throw std::runtime_error{"OpenSSL has no random bytes"};
  return fmt::format("{:02x}", fmt::join(bytes, ""));
}

/// Returns the refusal, or `nullopt` if the client may use the web UI.
std::optional<response> monitor_actor::check_viewer(uint64_t client, const http::request& received) {
  if (auto& origin = received.origin;
      !origin.empty() && origin != "http://" + received.host && origin != "https://" + received.host)
    return plain_response(403, "the request comes from the page of another site");
  if (!is_trusted(received))
    return check_login(client, received);
  if (!names_loopback(received.host))
    return plain_response(403, "without a login, the web UI is served only under the names localhost and 127.0.0.1");
  server_.trust(client);
  return std::nullopt;
}

/// Other sites can make a browser send requests, but cannot read /data/about. So only the web UI itself knows the token.
void monitor_actor::on_web_ui_request(uint64_t client, const http::request& received) {
  auto file = options_.web_ui->file(received.path);
  auto needs_token = !file && received.path != "/data/about";
  if (auto refusal = check_viewer(client, received))
    return server_.respond(client, *refusal);
  if (received.method != "GET" && received.method != (needs_token ? "POST" : "HEAD"))
    return server_.respond(client, plain_response(405, "this method is not allowed here", "Allow: GET\r\n"));
  if (!needs_token)
    return respond_to_viewer(
      client, file ? *file : json_response(fmt::format(R"({{"token":"{}","source":{}}})", token_, options_.web_ui->about())));
  if (received.token.size() != token_.size() || ::CRYPTO_memcmp(received.token.data(), token_.data(), token_.size()) != 0)
    return server_.respond(client, plain_response(403, "the header Synod-Token is missing, or comes from an earlier process"));
  web_ui_requests_.emplace_back(client, received);
  if (web_ui_requests_.size() == 1)
    send(this, wake_atom_v); // Requests must start in a message handler.
}

void monitor_actor::serve_web_ui_requests() {
  for (auto& [client, received] : std::exchange(web_ui_requests_, {}))
    options_.web_ui->serve({*this, started_}, received, [this, to = client](auto& reply) { respond_to_viewer(to, reply); });
}

void monitor_actor::respond_to_viewer(uint64_t client, http::response reply) {
  reply.headers += web_ui_headers;
  server_.respond(client, reply);
}

} // namespace synod::http
