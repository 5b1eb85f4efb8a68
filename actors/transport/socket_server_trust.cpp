// How the client sockets limit unauthenticated clients, and disconnect clients that are no longer trusted.
#include "synod/actors/transport/socket_server.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/certificates.hpp"

#include <utility>

namespace synod {

namespace {

constexpr size_t min_counted_read_bytes = 128; // limits the number of an unauthenticated client's reads
constexpr std::chrono::milliseconds certificate_check_interval{500};
constexpr std::chrono::milliseconds verification_slice{2}, verification_pause{8};

} // namespace

socket_server::unauthenticated_timer::unauthenticated_timer(accepted_socket& connection) : connection_{connection} {
  if (connection.is_unauthenticated && !std::exchange(connection.owner->is_timing_, true))
    started_ = thread_time();
}

/// A closed connection still exists here, because libuv releases it in a later callback.
socket_server::unauthenticated_timer::~unauthenticated_timer() {
  if (!started_)
    return;
  auto& server = *connection_.owner;
  server.is_timing_ = false;
  if (!connection_.is_unauthenticated)
    return;
  auto used = thread_time() - *started_;
  connection_.record.cost += used;
  server.unauthenticated_time_ += used;
  server.listener_.budget().charge(used, std::chrono::steady_clock::now());
}

void socket_server::set_unauthenticated(uint64_t id, bool is_unauthenticated) {
  auto found = accepted_.find(id);
  if (found == accepted_.end())
    return;
  auto& connection = *found->second;
  forget_unauthenticated(connection);
  connection.is_unauthenticated = is_unauthenticated;
  if (connection.tls) {
    if (is_unauthenticated)
      connection.tls->limit_records(unauthenticated_records);
    else
      connection.tls->unlimit_records();
  }
  if (!is_unauthenticated)
    return listener_.on_proved({connection.record.from, std::exchange(connection.record.cost, {})});
  unauthenticated_[id] = connection.counted_bytes = 0;
  // During a flood, the listener passes new clients on first. They must not count as older than the unauthenticated clients that
  // they overtook.
  eviction_order_.add(id, connection.record.from.host, connection.record.accepted_at);
}

void socket_server::count_unauthenticated_input(accepted_socket& connection, size_t bytes) {
  unauthenticated_.at(connection.id) += bytes;
  unauthenticated_total_bytes_ += bytes;
  connection.counted_bytes += std::max(bytes, min_counted_read_bytes);
  if (connection.counted_bytes >= unauthenticated_bytes && !connection.ended)
    end(connection); // The client still gets the errors for its complete commands.
  evict_unauthenticated();
}

void socket_server::forget_unauthenticated(accepted_socket& connection) {
  if (auto forgotten = unauthenticated_.extract(connection.id)) {
    unauthenticated_total_bytes_ -= forgotten.mapped();
    eviction_order_.remove(connection.id);
  }
}

void socket_server::evict_unauthenticated() {
  while (!unauthenticated_.empty()
         && (accepted_.size() > max_sockets_ || unauthenticated_.size() > max_unauthenticated
             || unauthenticated_total_bytes_ > all_unauthenticated_bytes))
    close_with_warning(*accepted_.at(eviction_order_.next_victim()), "it is the oldest of too many clients without a login");
}

void socket_server::check_later(std::chrono::milliseconds delay) {
  uv_timer_start(
    &timer_, [](uv_timer_t* timer) { static_cast<socket_server*>(timer->data)->check_certificates(); },
    static_cast<uint64_t>(delay.count()), 0);
}

/// Returns whether the client's certificate is trusted now. Closes the connection otherwise.
bool socket_server::verify(accepted_socket& connection, const tls_context& context) {
  auto until = verify_peer(*connection.tls, context);
  if (!until) {
    close_with_warning(connection, "its certificate is no longer trusted: " + text_of(until.error()));
    return false;
  }
  connection.verified_with = context;
  connection.verified_until = *until;
  return true;
}

/// Verifies certificates again after a reload and at their expiry. Works in slices, because each may take a millisecond.
void socket_server::check_certificates() {
  auto started = std::chrono::steady_clock::now();
  warnings_.flush(started);
  auto context = tls_();
  if (auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now()); context && unverified_.empty())
    for (auto& [id, connection] : accepted_)
      if (connection->verified_with && (connection->verified_with != context || connection->verified_until < now))
        unverified_.push_back(id);
  for (; !unverified_.empty() && std::chrono::steady_clock::now() - started < verification_slice; unverified_.pop_back())
    if (auto found = accepted_.find(unverified_.back()); found != accepted_.end())
      verify(*found->second, context);
  check_later(unverified_.empty() ? certificate_check_interval : verification_pause);
}

} // namespace synod
