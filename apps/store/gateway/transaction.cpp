#include "synod/apps/store/gateway/transaction.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <algorithm>
#include <utility>

namespace synod {

using resp::clear_and_free;

namespace {

bool is_report(const gateway_command& command) {
  static constexpr std::string_view reports[] = {"info", "command", "command|info", "client|list", "slowlog|get"};
  return command.how != gateway_command::kind::machine && std::ranges::contains(reports, command.spec.name);
}

} // namespace

size_t counted_bytes(arguments list) {
  size_t bytes = 0;
  for (auto word : list)
    bytes += word.size() + 32;
  return bytes;
}

bool transaction::begin() {
  return !std::exchange(open_, true);
}

bool transaction::queue(arguments args, const gateway_command& command) {
  queued_bytes_ += counted_bytes(args);
  if (is_report(command))
    ++reports_;
  if (queued_bytes_ + watched_bytes_ > limit_bytes_ || has_too_many_reports()) {
    failed_ = true;
    clear_and_free(queue_);
    return false;
  }
  queue_.push_back({{args.begin(), args.end()}, &command});
  return true;
}

void transaction::discard() {
  open_ = failed_ = false;
  clear_and_free(queue_);
  queued_bytes_ = reports_ = 0;
  database_.reset();
  unwatch();
}

// -- watched keys ---------------------------------------------------------------

bool transaction::watch_fits_limit(arguments keys) const {
  return watched_bytes_ + counted_bytes(keys) <= limit_bytes_;
}

void transaction::begin_watch(arguments keys) {
  watching_.assign(keys.begin(), keys.end());
}

/// A key that is already watched keeps its first version, because any change since the first WATCH must fail the transaction.
void transaction::watch(std::string_view key, uint64_t version) {
  auto [known, fresh] = watched_.try_emplace(std::string{key}, version);
  if (fresh)
    watched_bytes_ += key.size() + 32;
  else if (version == no_version)
    known->second = no_version;
}

void transaction::watched(schema::Reply::Reader versions) {
  auto list = versions.getArray();
  unsigned next = 0;
  for (auto& key : std::exchange(watching_, {})) {
    auto has_version = next < list.size() && list[next].isInteger();
    watch(key, has_version ? static_cast<uint64_t>(list[next].getInteger()) : no_version);
    ++next;
  }
}

void transaction::watch_failed() {
  for (auto& key : std::exchange(watching_, {}))
    watch(key, no_version);
}

void transaction::watch_failed(arguments keys) {
  if (!watch_fits_limit(keys))
    return watch({}, no_version); // A single key with this version is enough to fail EXEC.
  for (auto key : keys)
    watch(key, no_version);
}

void transaction::unwatch() {
  watched_.clear();
  watched_bytes_ = 0;
}

// -- EXEC -----------------------------------------------------------------------

bool transaction::has_gateway_commands() const {
  return std::ranges::any_of(queue_, [](auto& next) { return next.command->how != gateway_command::kind::machine; });
}

void transaction::begin_execution() {
  check_invariant(!executing_, "EXEC", "a transaction of {} commands was submitted while another is in flight", queue_.size());
  executing_ = true;
  executed_ = std::move(queue_);
  for (auto& command : executed_)
    if (command.local())
      for (auto& word : command.args)
        local_bytes_ += word.size();
  discard();
}

void transaction::write_reply(schema::Reply::Reader reply, resp::writer out, const local_replier& write_local) const {
  if (!reply.isArray())
    return out.reply(reply);
  auto replies = reply.getArray();
  out.array(executed_.size());
  unsigned next = 0;
  auto version = out.version();
  for (auto& queued : executed_) {
    if (queued.local())
      version = write_local(queued, {});
    else if (next >= replies.size())
      out.error("ERR the state machine has not answered this command"); // Keeps the announced array length.
    else if (queued.command->how != gateway_command::kind::machine)
      version = write_local(queued, replies[next++]);
    else
      out.in_version(version).reply(replies[next++]);
  }
}

void transaction::end_execution() {
  executing_ = false;
  local_bytes_ = 0;
  clear_and_free(executed_);
}

} // namespace synod
