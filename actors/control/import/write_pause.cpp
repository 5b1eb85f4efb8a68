#include "synod/actors/control/import/write_pause.hpp"

namespace synod::ctl {

namespace {

constexpr const char* unused_key = "__synod_import__:pause";

void pause_writes(redis_client& source, std::chrono::milliseconds length) {
  source.require({"CLIENT", "PAUSE", std::to_string(length.count()), "WRITE"});
}

} // namespace

void write_pause::require_rights(redis_client& source) {
  // Redis checks the rights when it queues a command.
  source.require({"MULTI"});
  pause_writes(source, {});
  lift(source);
  source.require({"PFCOUNT", unused_key});
  source.require({"DISCARD"});
}

write_pause::write_pause(std::unique_ptr<redis_client> connection, std::chrono::seconds length)
  : blocked_connection_{std::move(connection)}, expiry_{std::chrono::steady_clock::now() + length} {
  pause_writes(*blocked_connection_, length);
  blocked_connection_->send({"PFCOUNT", unused_key}, [](const redis_reply&) {
    throw import_failure{"another client has lifted the pause before the last round was complete"};
  });
  blocked_connection_->poll();
}

void write_pause::extend(redis_client& source, std::chrono::seconds length) {
  pause_writes(source, length);
  if (std::chrono::steady_clock::now() >= expiry_)
    throw import_failure{"the pause has expired before the last round was complete; --timeout sets its length"};
  source.require({"PING"}); // A reply that Redis has sent before the extension gets a round trip to arrive.
  blocked_connection_->poll();
}

void write_pause::lift(redis_client& source) {
  source.require({"CLIENT", "UNPAUSE"});
}

} // namespace synod::ctl
