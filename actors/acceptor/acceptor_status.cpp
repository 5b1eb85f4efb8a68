// An acceptor's replies to `synod-ctl status` and `synod-ctl explain`.
#include "synod/actors/acceptor/acceptor.hpp"

#include "synod/actors/role/internal/slot_description.hpp"
#include "synod/messages/status.hpp"

namespace synod {

// Describes a slot for `synod-ctl explain`. Reads the value from the log if necessary.
acceptor::explanation acceptor::on_explain(slot_number slot) {
  auto to = make_response_promise<message<schema::RoleStatus>>();
  auto known = history_.entries(slot);
  add(known, "first kept slot", static_cast<int64_t>(accepted_.first_kept()));
  auto* entry = slot < accepted_.first_kept() ? nullptr : accepted_.find(slot);
  auto truncated = slot < accepted_.first_kept();
  add(known, "state",
      truncated            ? "truncated"
      : !entry             ? "nothing accepted"
      : is_durable(*entry) ? "accepted"
                           : "accepted, not durable yet");
  if (entry)
    add(known, "ballot", to_string(entry->under));
  if (entry && entry->pvalue)
    add_value(known, entry->pvalue);
  if (!entry || entry->pvalue || explaining_ >= max_explaining) {
    to.deliver(role_status("acceptor", known));
    return to;
  }
  ++explaining_;
  auto value = std::make_shared<std::vector<block_ptr>>();
  submit(log_->read({entry->where}, value), [this, to, known = std::move(known), value]() mutable {
    --explaining_;
    if (!value->empty())
      add_value(known, message<schema::Pvalue>{value->front()});
    to.deliver(role_status("acceptor", known));
  });
  return to;
}

message<schema::RoleStatus> acceptor::status() const {
  auto milliseconds_since = [this](auto then) {
    return int64_t{std::chrono::duration_cast<std::chrono::milliseconds>(clock().now() - then).count()};
  };
  std::string awaited;
  for (auto replica : truncation_.awaited_replicas(clock().now()))
    awaited += (awaited.empty() ? "" : ", ") + name_or_id(replica, &truncation_.members());
  return role_status("acceptor", {{"ballot", to_string(ballot_)},
                                  {"accepted slots", static_cast<int64_t>(accepted_.entries().size())},
                                  {"highest slot", static_cast<int64_t>(accepted_.highest_durable())},
                                  {"first kept slot", static_cast<int64_t>(accepted_.first_kept())},
                                  {"truncation waits for", awaited.empty() ? "-" : awaited},
                                  {"log bytes", static_cast<int64_t>(log_->kept_bytes())},
                                  {"disk free bytes", static_cast<int64_t>(disk_space_.free_bytes().value_or(0))},
                                  {"full", std::string{disk_space_.full() ? "yes" : "no"}},
                                  {"lease", lease_forbids({}) ? to_string(lease_.holder()) : std::string{"-"}},
                                  {"decided below", static_cast<int64_t>(accepted_.decided_below())},
                                  {"accepts", static_cast<int64_t>(accepts_)},
                                  {"syncs", static_cast<int64_t>(syncs_)},
                                  {durable_record_entry, static_cast<int64_t>(log_->durable())},
                                  {"pending write ms", writes_since_ ? milliseconds_since(*writes_since_) : int64_t{0}},
                                  {"cached bytes", static_cast<int64_t>(accepted_.cached_bytes())}});
}

} // namespace synod
