// Fuzzes the input of an HTTP port: the parser, the paths, logins and the limits.
#include "actors/http/monitor_fixture.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static auto& port = []() -> auto& {
    auto& made = *new synod::test::monitor_fixture;
    made.start_node();
    return made;
  }();
  if (size == 0)
    return 0;
  auto id = ++port.last_client;
  auto is_local = data[0] % 2 == 0;
  port.clients->connect(id, is_local ? "127.0.0.1:1" : "10.0.0.9:1");
  size_t chunk_size = 1 + data[0] / 2;
  std::string_view bytes{reinterpret_cast<const char*>(data) + 1, size - 1};
  for (size_t at = 0; at < bytes.size(); at += chunk_size) {
    port.clients->receive(id, bytes.substr(at, chunk_size));
    port.in.run();
  }
  port.clients->end(id);
  for (size_t i = 0; i <= synod::http::server::max_requests && !port.clients->closed.contains(id); ++i)
    port.in.jump_clock(synod::http::monitor_actor::scrape_interval);
  auto output = port.clients->take(id);
  auto has = [](std::string_view text, const char* part) { return text.find(part) != text.npos; };
  if (!port.clients->closed.contains(id) || (bytes.find_first_not_of("\r\n") != bytes.npos && !output.starts_with("HTTP/1.1 ")))
    std::abort(); // Everything but empty lines gets a response, and then the connection ends.
  if (!is_local && (has(output, "synod_build_info") || has(output, "\"token\"")) && !has(bytes, "c2NyYXBlcjpzZWNyZX"))
    std::abort(); // The metrics and the web UI need the password.
  port.clients->sent.clear();
  port.clients->closed.clear();
  port.clients->reading.clear();
  port.clients->unauthenticated.clear();
  return 0;
}
