// How the client sockets limit strangers, and disconnect clients that are no longer trusted.
#include "synod/actors/node/transport/socket_server.hpp"

#include "synod/actors/node/transport/certificates.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <utility>

namespace synod {

namespace {

constexpr size_t plain_stranger_bytes = 4u << 10, tls_stranger_bytes = 16u << 10; // memory of a connection without input
constexpr size_t min_counted_read_bytes = 128;                                    // limits the number of a stranger's reads
constexpr std::chrono::milliseconds certificate_check_interval{500};
constexpr std::chrono::milliseconds verification_slice{2}, verification_pause{8};

} // namespace

socket_server::stranger_timer::stranger_timer(accepted_socket& connection) : connection_{connection} {
  if (connection.is_stranger && !std::exchange(connection.owner->is_timing_, true))
    started_ = thread_time();
}

/// A closed connection still exists here, because libuv releases it in a later callback.
socket_server::stranger_timer::~stranger_timer() {
  if (!started_)
    return;
  auto& server = *connection_.owner;
  server.is_timing_ = false;
  if (!connection_.is_stranger)
    return;
  auto used = thread_time() - *started_;
  connection_.cost += used;
  server.strangers_time_ += used;
  server.listener_.budget().charge(used, std::chrono::steady_clock::now());
}

void socket_server::set_stranger(uint64_t id, bool is_stranger) {
  auto found = accepted_.find(id);
  if (found == accepted_.end())
    return;
  auto& connection = *found->second;
  forget_stranger(connection);
  connection.is_stranger = is_stranger;
  if (connection.tls)
    is_stranger ? connection.tls->limit_records(stranger_records) : connection.tls->unlimit_records();
  if (is_stranger)
    strangers_bytes_ += strangers_[id] = connection.tls ? tls_stranger_bytes : plain_stranger_bytes;
  else
    listener_.budget().refund(std::exchange(connection.cost, {}), std::chrono::steady_clock::now());
}

void socket_server::count_stranger_input(accepted_socket& connection, size_t bytes) {
  strangers_.at(connection.id) += bytes;
  strangers_bytes_ += bytes;
  connection.counted_bytes += std::max(bytes, min_counted_read_bytes);
  if (connection.counted_bytes >= stranger_bytes && !connection.ended)
    end(connection); // The client still gets the errors for its complete commands.
  evict_strangers();
}

void socket_server::forget_stranger(accepted_socket& connection) {
  if (auto forgotten = strangers_.extract(connection.id))
    strangers_bytes_ -= forgotten.mapped();
}

void socket_server::evict_strangers() {
  while (strangers_.size() > max_strangers_ || strangers_bytes_ > all_strangers_bytes)
    close_with_warning(*accepted_.at(strangers_.begin()->first), "it is the oldest of too many clients without a login");
}

void socket_server::check_later(std::chrono::milliseconds delay) {
  uv_timer_start(
    &timer_, [](uv_timer_t* timer) { static_cast<socket_server*>(timer->data)->check_certificates(); },
    static_cast<uint64_t>(delay.count()), 0);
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
  for (; !unverified_.empty() && std::chrono::steady_clock::now() - started < verification_slice; unverified_.pop_back()) {
    auto found = accepted_.find(unverified_.back());
    if (found == accepted_.end())
      continue;
    auto& connection = *found->second;
    if (auto until = verify_client(*connection.tls, context)) {
      connection.verified_with = context;
      connection.verified_until = *until;
    } else {
      close_with_warning(connection, "its certificate is no longer trusted: " + text_of(until.error()));
    }
  }
  check_later(unverified_.empty() ? certificate_check_interval : verification_pause);
}

} // namespace synod
