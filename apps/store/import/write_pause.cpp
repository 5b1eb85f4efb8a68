#include "synod/apps/store/import/write_pause.hpp"

namespace synod::ctl {

namespace {

constexpr const char* unused_key = "__synod_import__:pause";
constexpr const char* pause_was_lifted = "another client has lifted the pause before the last round was complete";

void pause_writes(redis_client& source, std::chrono::milliseconds length) {
  source.require({"CLIENT", "PAUSE", std::to_string(length.count()), "WRITE"});
}

} // namespace

void write_pause::require_rights(redis_client& source) {
  // Redis checks the rights when it queues a command.
  source.require({"MULTI"});
  pause_writes(source, {});
  lift(source);
  source.require({"CLIENT", "LIST"});
  source.require({"PFCOUNT", unused_key});
  source.require({"DISCARD"});
}

write_pause::write_pause(redis_client& source, std::unique_ptr<redis_client> connection, std::chrono::seconds length)
  : source_{source},
    blocked_connection_{std::move(connection)},
    blocked_id_{blocked_connection_->require({"CLIENT", "ID"}).text},
    expiry_{std::chrono::steady_clock::now() + length} {
  pause_writes(*blocked_connection_, length);
  // Redis blocks PFCOUNT during the pause, although it changes nothing here. Its reply therefore reveals the end of the pause.
  blocked_connection_->send({"PFCOUNT", unused_key}, [](const redis_reply&) { throw import_failure{pause_was_lifted}; });
  do {
    require_unexpired();
    blocked_connection_->poll();
  } while (!is_blocked());
}

void write_pause::extend(std::chrono::seconds length) {
  pause_writes(source_, length);
  require_unexpired();
  if (!is_blocked())
    throw import_failure{pause_was_lifted};
}

/// Asks Redis, because the reply on the other connection may be delayed for any time.
bool write_pause::is_blocked() {
  return source_.require({"CLIENT", "LIST", "ID", blocked_id_}).text.contains(" flags=b");
}

void write_pause::require_unexpired() const {
  if (std::chrono::steady_clock::now() >= expiry_)
    throw import_failure{"the pause has expired before the last round was complete; --timeout sets its length"};
}

void write_pause::lift(redis_client& source) {
  source.require({"CLIENT", "UNPAUSE"});
}

} // namespace synod::ctl
