// XPENDING and XINFO, which describe streams and their groups.
#include "synod/apps/store/commands/stream_access.hpp"
#include "synod/apps/store/commands/table.hpp"

#include <algorithm>

namespace synod::redis {

namespace {

/// Calls `use` with the name and the value of each consumer. Pays for looking up its pending entries.
void for_each_consumer(const machine& m, stream source, std::string_view group, auto use) {
  auto ranks = source.consumers(group);
  auto prefix_bytes = stream::consumer_key(group, "").size();
  m.budget().spend(ranks.size(), 2 * cost::search);
  pay_for_items(m, source.items(), ranks, 9);
  for (auto visited : source.items().range(ranks.first, ranks.last))
    use(visited.key.substr(prefix_bytes), unpacker{visited.value}.number<int64_t>());
}

// -- XPENDING -----------------------------------------------------------------

void summarize_pending(const machine& m, stream source, std::string_view group, reply result) {
  auto pending = source.with_prefix(stream::pending_prefix(group));
  array_writer out{result, 4};
  write_count(pending.size(), out.next());
  for (auto rank : {pending.first, pending.last - 1}) {
    if (pending.size() == 0)
      out.next().nil();
    else
      out.next().bulk(stream::id_in(source.items()[rank].key).text());
  }
  if (pending.size() == 0)
    return out.next().no_array();
  std::vector<std::pair<std::string_view, size_t>> owners;
  for_each_consumer(m, source, group, [&](auto name, auto) {
    if (auto count = source.with_prefix(stream::owned_prefix(group, name)).size(); count > 0)
      owners.emplace_back(name, count);
  });
  array_writer list{out.next(), owners.size()};
  for (auto [name, count] : owners)
    array_writer{list.next(), 2}.field(name).bulk(std::to_string(count));
}

using pending_list = std::vector<std::pair<stream_id, stream::delivery>>;

/// Returns up to `count` of the pending entries that the items of a range name. Pays for a reply with them.
pending_list pending_entries(const machine& m, stream source, std::string_view group, rank_range ranks, size_t count,
                             int64_t min_idle_ms = 0) {
  pending_list found;
  for (auto visited : source.items().range(ranks.first, ranks.last)) {
    if (found.size() == count)
      break;
    auto id = stream::id_in(visited.key);
    m.budget().spend(1, visited.size() * cost::byte + (visited.value.empty() ? cost::search : cost::step));
    auto delivery = visited.value.empty() ? *source.pending(group, id) : stream::unpack_delivery(visited.value);
    if (m.now() - delivery.time < min_idle_ms)
      continue;
    m.budget().spend_on_reply(6, delivery.consumer.size());
    found.emplace_back(id, std::move(delivery));
  }
  return found;
}

/// Writes either the time of each delivery, or the time since then.
void write_pending(const pending_list& entries, bool has_consumer, std::optional<int64_t> idle_at, reply result) {
  array_writer out{result, entries.size()};
  for (auto& [id, delivery] : entries) {
    array_writer fields{out.next(), size_t{3} + has_consumer};
    fields.next().bulk(id.text());
    if (has_consumer)
      fields.next().bulk(delivery.consumer);
    fields.next().integer(idle_at ? *idle_at - delivery.time : delivery.time);
    write_count(delivery.count, fields.next());
  }
}

void xpending(const machine& m, arguments args, reply result) {
  if (args.size() == 3) {
    auto source = readable_stream(m, args[1]);
    existing_group(source, args[1], args[2]);
    return summarize_pending(m, source, args[2], result);
  }
  if (args.size() < 6 || args.size() > 9)
    refuse(errors::syntax);
  auto has_idle = is(args[3], "idle");
  auto min_idle_ms = has_idle ? integer_in(args[4]) : 0;
  auto range = args.subspan(has_idle ? 5 : 3);
  if (range.size() < 3)
    refuse(errors::syntax);
  auto count = static_cast<size_t>(std::max<int64_t>(integer_in(range[2]), 0));
  auto first = range_start_in(range[0]), last = range_end_in(range[1]);
  auto source = readable_stream(m, args[1]);
  existing_group(source, args[1], args[2]);
  auto prefix = range.size() > 3 ? stream::owned_prefix(args[2], range[3]) : stream::pending_prefix(args[2]);
  write_pending(pending_entries(m, source, args[2], source.between(prefix, first, last), count, min_idle_ms), true, m.now(),
                result);
}

// -- XINFO --------------------------------------------------------------------

stream described_stream(const machine& m, arguments args) {
  auto source = readable_stream(m, args[2]);
  if (source.items().empty())
    refuse(errors::no_such_key);
  return source;
}

/// Writes three fields.
void write_progress(stream source, const stream::group_state& group, array_writer& out) {
  constexpr auto unknown = stream::group_state::unknown;
  out.field("last-delivered-id").bulk(group.last_delivered.text());
  if (group.entries_read == unknown)
    out.field("entries-read").nil();
  else
    out.field("entries-read").integer(group.entries_read);
  auto added = source.read_header().entries_added;
  auto is_exact = added > 0 && group.entries_read != unknown && !source.has_gaps_from(group.last_delivered);
  auto read = is_exact ? group.entries_read : source.entries_until(group.last_delivered);
  if (read == unknown)
    out.field("lag").nil();
  else
    write_count(added - static_cast<uint64_t>(read), out.field("lag"));
}

/// Writes an array with a map of `fields` fields for each group. `write` adds all fields after the name.
void write_groups(const machine& m, stream source, size_t fields, reply result, auto write) {
  auto ranks = source.groups();
  m.budget().spend(ranks.size(), 8 * cost::search);
  pay_for_items(m, source.items(), ranks, 2 * fields + 4);
  array_writer list{result, ranks.size()};
  for (auto visited : source.items().range(ranks.first, ranks.last)) {
    array_writer out{list.next(), 2 * fields, shape::MAP};
    out.field("name").bulk(visited.key.substr(1));
    write(visited.key.substr(1), stream::unpack_group(visited.value), out);
  }
}

void xinfo_groups(const machine& m, arguments args, reply result) {
  auto source = described_stream(m, args);
  write_groups(m, source, 6, result, [&](auto name, const auto& group, array_writer& out) {
    write_count(source.consumers(name).size(), out.field("consumers"));
    write_count(source.with_prefix(stream::pending_prefix(name)).size(), out.field("pending"));
    write_progress(source, group, out);
  });
}

void xinfo_consumers(const machine& m, arguments args, reply result) {
  auto source = described_stream(m, args);
  group_of_subcommand(source, args);
  array_writer list{result, source.consumers(args[3]).size()};
  for_each_consumer(m, source, args[3], [&](auto name, auto seen) {
    array_writer out{list.next(), size_t{2} * 3, shape::MAP};
    out.field("name").bulk(name);
    write_count(source.with_prefix(stream::owned_prefix(args[3], name)).size(), out.field("pending"));
    out.field("idle").integer(m.now() - seen);
  });
}

void write_full_groups(const machine& m, stream source, size_t count, reply result) {
  auto write_list = [&](std::string_view group, const std::string& prefix, bool has_consumer, array_writer& out) {
    auto ranks = source.with_prefix(prefix);
    write_count(ranks.size(), out.field("pel-count"));
    write_pending(pending_entries(m, source, group, ranks, count), has_consumer, std::nullopt, out.field("pending"));
  };
  write_groups(m, source, 7, result, [&](std::string_view group, const auto& state, array_writer& out) {
    write_progress(source, state, out);
    write_list(group, stream::pending_prefix(group), true, out);
    array_writer list{out.field("consumers"), source.consumers(group).size()};
    for_each_consumer(m, source, group, [&](auto name, auto seen) {
      array_writer consumer{list.next(), size_t{2} * 4, shape::MAP};
      consumer.field("name").bulk(name);
      consumer.field("seen-time").integer(seen);
      write_list(group, stream::owned_prefix(group, name), false, consumer);
    });
  });
}

void xinfo_stream(const machine& m, arguments args, reply result) {
  auto source = described_stream(m, args);
  auto is_full = args.size() > 3;
  if (is_full && (!is(args[3], "full") || (args.size() != 4 && (args.size() != 6 || !is(args[4], "count")))))
    refuse_options(args);
  auto given = args.size() == 6 ? integer_in(args[5]) : -1;
  auto count = given < 0 ? 10 : given == 0 ? SIZE_MAX : static_cast<size_t>(given);
  auto header = source.read_header();
  auto entries = source.entries();
  array_writer out{result, is_full ? 2 * 9u : 2 * 10u, shape::MAP};
  write_count(entries.size(), out.field("length"));
  for (auto* name : {"radix-tree-keys", "radix-tree-nodes"}) // Clients expect these fields, although there is no such tree.
    out.field(name).integer(0);
  out.field("last-generated-id").bulk(header.last_id.text());
  out.field("max-deleted-entry-id").bulk(header.max_deleted_id.text());
  write_count(header.entries_added, out.field("entries-added"));
  out.field("recorded-first-entry-id").bulk(source.first_id().text());
  if (is_full) {
    write_entries(m, source, entries, count, false, out.field("entries"));
    return write_full_groups(m, source, count, out.field("groups"));
  }
  write_count(source.groups().size(), out.field("groups"));
  for (auto [name, rank] : {std::pair{"first-entry", entries.first}, std::pair{"last-entry", entries.last - 1}}) {
    auto field = out.field(name);
    if (entries.size() == 0)
      continue;
    pay_for_entry(m, source.items()[rank], header.field_names);
    write_entry(source.items()[rank], header.field_names, field);
  }
}

} // namespace

std::span<const command> stream_info_commands() {
  using namespace row;
  static constexpr command table[] = {
    timed("xpending", -3, xpending),
    parent("xinfo", command_spec::timed),
    reads("xinfo|stream", -3, xinfo_stream, {2, 2}),
    reads("xinfo|groups", 3, xinfo_groups, {2, 2}),
    timed("xinfo|consumers", 4, xinfo_consumers, {2, 2}),
    reads("xinfo|help", 2, write_help, no_keys),
  };
  return table;
}

} // namespace synod::redis
