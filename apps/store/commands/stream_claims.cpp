// XCLAIM and XAUTOCLAIM, which give pending entries to another consumer.
#include "synod/apps/store/commands/stream_access.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

/// Claims the entries of a group for the consumer in the arguments.
class claim {
public:
  int64_t min_idle_ms = 0;
  int64_t time;
  int64_t retry_count = -1; // negative: count this delivery
  bool forces = false;
  bool returns_ids = false;

  std::vector<stream_id> claimed;
  std::vector<stream_id> deleted; // were pending, but are no longer in the stream

  claim(machine& m, collection& stored, arguments args)
    : time{m.now()},
      machine_{m},
      source_{*stored},
      group_{m, stored, args[2]},
      group_name_{args[2]},
      consumer_{name_in(args[3])} {}

  /// Pays for `take`. Returns whether the entry will be claimed or dropped.
  bool prepare(stream_id id) {
    machine_.budget().spend(2, cost::search);
    auto entry = source_.entry(id);
    auto pending = source_.pending(group_name_, id);
    if (entry ? !is_due(pending) : !pending)
      return false;
    machine_.budget().spend(1, group_.assignment_cost(consumer_) + 2 * cost::search);
    if (entry && !returns_ids)
      pay_for_entry(machine_, *entry, source_.field_names());
    return true;
  }

  void take(stream_id id) {
    if (!source_.entry(id)) {
      if (group_.acknowledge(id))
        deleted.push_back(id);
      return;
    }
    auto pending = source_.pending(group_name_, id);
    if (!is_due(pending))
      return;
    if (claimed.empty())
      group_.note_seen(consumer_);
    auto count = retry_count >= 0 ? static_cast<uint64_t>(retry_count) : (pending ? pending->count : 1) + !returns_ids;
    group_.assign(id, {time, count, std::string{consumer_}});
    claimed.push_back(id);
  }

  void write_claimed(reply result) const {
    if (returns_ids)
      write_ids(claimed, result);
    else
      write_entries(source_, claimed, result);
  }

  static void write_ids(const std::vector<stream_id>& ids, reply result) {
    array_writer out{result, ids.size()};
    for (auto id : ids)
      out.next().bulk(id.text());
  }

private:
  bool is_due(const std::optional<stream::delivery>& pending) const {
    return pending ? machine_.now() - pending->time >= min_idle_ms : forces;
  }

  machine& machine_;
  stream source_;
  consumer_group group_;
  std::string_view group_name_;
  std::string_view consumer_;
};

/// Applies the options of XCLAIM. Returns the value of LASTID, or 0-0.
stream_id parse_claim_options(arguments options, int64_t now, claim& to) {
  stream_id last_id;
  for (size_t i = 0; i < options.size(); ++i) {
    auto word = options[i];
    auto has_value = i + 1 < options.size();
    if (is(word, "force"))
      to.forces = true;
    else if (is(word, "justid"))
      to.returns_ids = true;
    else if (has_value && is(word, "idle"))
      to.time = now - std::max<int64_t>(integer_in(options[++i], "ERR Invalid IDLE option argument for XCLAIM"), 0);
    else if (has_value && is(word, "time"))
      to.time = integer_in(options[++i], "ERR Invalid TIME option argument for XCLAIM");
    else if (has_value && is(word, "retrycount"))
      to.retry_count = integer_in(options[++i], "ERR Invalid RETRYCOUNT option argument for XCLAIM");
    else if (has_value && is(word, "lastid"))
      last_id = stream_id_in(options[++i]);
    else
      refuse("ERR Unrecognized XCLAIM option '" + excerpt(word) + "'");
  }
  to.time = to.time < 0 || to.time > now ? now : to.time;
  return last_id;
}

void xclaim(machine& m, arguments args, reply result) {
  auto stored = writable_stream(m, args[1]);
  auto group = existing_group(stream{*stored}, args[1], args[2]);
  claim entries{m, stored, args};
  entries.min_idle_ms = integer_in(args[4], "ERR Invalid min-idle-time argument for XCLAIM");
  std::vector<stream_id> ids;
  for (std::optional<stream_id> id; 5 + ids.size() < args.size() && (id = parse_stream_id(args[5 + ids.size()]));)
    ids.push_back(*id);
  auto last_id = parse_claim_options(args.subspan(5 + ids.size()), m.now(), entries);
  std::erase_if(ids, [&](auto id) { return !entries.prepare(id); });
  if (last_id > group.last_delivered)
    stored.put({stream::group_key(args[2]), stream::pack(stream::group_state{last_id, group.entries_read})});
  for (auto id : ids)
    entries.take(id);
  entries.write_claimed(result);
}

void xautoclaim(machine& m, arguments args, reply result) {
  constexpr size_t visits_per_entry = 10, max_count = INT64_MAX / 16;
  auto min_idle_ms = integer_in(args[4], "ERR Invalid min-idle-time argument for XAUTOCLAIM");
  auto start = range_start_in(args[5]);
  size_t count = 100;
  auto returns_ids = false;
  for (size_t i = 6; i < args.size(); ++i) {
    if (is(args[i], "count") && i + 1 < args.size())
      count = count_in(args[++i], 1, "ERR COUNT must be > 0");
    else if (is(args[i], "justid"))
      returns_ids = true;
    else
      refuse(errors::syntax);
    if (count > max_count)
      refuse("ERR COUNT must be > 0");
  }
  auto stored = writable_stream(m, args[1]);
  existing_group(stream{*stored}, args[1], args[2]);
  claim entries{m, stored, args};
  entries.min_idle_ms = min_idle_ms;
  entries.returns_ids = returns_ids;
  auto pending = stream{*stored}.between(stream::pending_prefix(args[2]), start, stream_id::max());
  std::vector<stream_id> ids;
  stream_id next;
  size_t visits = 0;
  for (auto visited : stored->range(pending.first, pending.last)) {
    auto id = stream::id_in(visited.key);
    if (ids.size() == count || visits++ == count * visits_per_entry) {
      next = id;
      break;
    }
    if (entries.prepare(id))
      ids.push_back(id);
  }
  for (auto id : ids)
    entries.take(id);
  array_writer out{result, 3};
  entries.write_claimed(out.field(next.text()));
  claim::write_ids(entries.deleted, out.next());
}

} // namespace

std::span<const command> stream_claim_commands() {
  using namespace row;
  static constexpr command table[] = {
    writes("xclaim", -6, xclaim),
    writes("xautoclaim", -6, xautoclaim),
  };
  return table;
}

} // namespace synod::redis
