#include "synod/apps/store/commands/stream_access.hpp"

#include <algorithm>

namespace synod::redis {

// -- ids ----------------------------------------------------------------------

namespace {

/// As in Redis, leading zeros, spaces and a plus sign are allowed.
std::optional<uint64_t> parse_id_part(std::string_view text) {
  if (auto exact = parse_integer(text))
    return *exact < 0 ? std::nullopt : std::optional{static_cast<uint64_t>(*exact)};
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t\n\v\f\r")));
  return text.empty() ? std::nullopt : parse_cursor(text);
}

stream_id range_bound_in(std::string_view argument, bool is_start) {
  auto is_exclusive = argument.size() > 1 && argument[0] == '(';
  if (argument == "-" || argument == "+")
    return argument == "-" ? stream_id{} : stream_id::max();
  auto id = stream_id_in(argument.substr(is_exclusive), is_start ? 0 : UINT64_MAX);
  auto included = !is_exclusive ? id : is_start ? id.next() : id.previous();
  if (!included)
    refuse(is_start ? "ERR invalid start ID for the interval" : "ERR invalid end ID for the interval");
  return *included;
}

} // namespace

std::optional<stream_id> parse_stream_id(std::string_view text, uint64_t default_sequence) {
  constexpr size_t max_id_bytes = 127;
  if (text.size() > max_id_bytes)
    return std::nullopt;
  text = text.substr(0, text.find('\0'));
  auto dash = text.find('-');
  auto time = parse_id_part(text.substr(0, dash));
  auto sequence = dash == text.npos ? default_sequence : parse_id_part(text.substr(dash + 1));
  return time && sequence ? std::optional{stream_id{*time, *sequence}} : std::nullopt;
}

stream_id stream_id_in(std::string_view argument, uint64_t default_sequence) {
  auto id = parse_stream_id(argument, default_sequence);
  if (!id)
    refuse("ERR Invalid stream ID specified as stream command argument");
  return *id;
}

stream_id range_start_in(std::string_view argument) {
  return range_bound_in(argument, true);
}

stream_id range_end_in(std::string_view argument) {
  return range_bound_in(argument, false);
}

// -- reading ------------------------------------------------------------------

stream readable_stream(const machine& m, std::string_view key) {
  return stream{key == change_feed_key ? m.changes().feed.items() : m.items(key, stream_type)};
}

void pay_for_entry(const machine& m, item entry, std::string_view field_names) {
  constexpr size_t id_text_bytes = 35;
  entry_fields fields{entry, field_names};
  auto bytes = id_text_bytes;
  for (size_t i = 0; i < fields.size(); ++i)
    bytes += fields.next().size() + 2;
  m.budget().spend_on_reply(3 + 2 * fields.size(), bytes);
}

void write_entry(item entry, std::string_view field_names, reply result) {
  if (!result.wanted())
    return;
  entry_fields fields{entry, field_names};
  array_writer out{array_writer{result, 2}.field(stream::id_in(entry.key).text()), 2 * fields.size()};
  for (size_t i = 0; i < fields.size(); ++i) {
    auto [name, value] = fields.next();
    out.field(name).bulk(value);
  }
}

void write_entries(const machine& m, stream source, rank_range ranks, size_t count, bool is_reversed, reply result) {
  count = std::min(count, ranks.size());
  auto first = is_reversed ? ranks.last - count : ranks.first;
  auto entries = source.items().range(first, first + count, is_reversed);
  auto names = source.field_names();
  for (auto visited : entries)
    pay_for_entry(m, visited, names);
  array_writer out{result, count};
  for (auto visited : entries)
    write_entry(visited, names, out.next());
}

void write_entries(stream source, const std::vector<stream_id>& ids, reply result) {
  array_writer out{result, ids.size()};
  for (size_t i = 0; i < ids.size() && result.wanted(); ++i)
    if (auto entry = source.entry(ids[i]))
      write_entry(*entry, source.field_names(), out.next());
    else
      array_writer{out.next(), 2}.field(ids[i].text()).no_array();
}

// -- changing -----------------------------------------------------------------

collection writable_stream(machine& m, std::string_view key) {
  if (key == change_feed_key)
    refuse("ERR the change feed is read-only, and has no consumer groups");
  return {m, key, stream_type};
}

void write_header(collection& stored, const stream::header& header) {
  auto value = stream::pack(header);
  if (stored->empty())
    stored.insert(0, {stream::header_key, value});
  else
    stored.replace(0, {stream::header_key, value});
}

stream::group_state existing_group(stream source, std::string_view key, std::string_view name, std::string_view suffix) {
  auto group = source.group(name);
  if (!group)
    refuse(("NOGROUP No such key '" + excerpt(key) + "' or consumer group '" + excerpt(name) + "'").append(suffix));
  return *group;
}

void refuse_options(arguments args) {
  refuse("ERR unknown subcommand or wrong number of arguments for '" + excerpt(args[1]) + "'. Try "
         + (is(args[0], "xinfo") ? "XINFO" : "XGROUP") + " HELP.");
}

stream::group_state group_of_subcommand(stream source, arguments args) {
  auto group = source.group(args[3]);
  if (!group)
    refuse("NOGROUP No such consumer group '" + excerpt(args[3]) + "' for key name '" + excerpt(args[2]) + "'");
  return *group;
}

std::string_view name_in(std::string_view argument) {
  constexpr size_t max_name_bytes = 1024;
  if (argument.size() > max_name_bytes)
    refuse_at_limit("ERR the name of a group or consumer may have at most 1024 bytes");
  return argument;
}

void consumer_group::note_seen(std::string_view consumer) {
  if (stored_.put({stream::consumer_key(name_, consumer), packer{}.number(machine_.now()).bytes}))
    machine_.notify(change_class::stream, "xgroup-createconsumer", stored_.key());
}

void consumer_group::assign(stream_id id, const stream::delivery& next) {
  if (auto previous = stream{*stored_}.pending(name_, id))
    stored_.remove(stream::with_id(stream::owned_prefix(name_, previous->consumer), id));
  stored_.put({stream::with_id(stream::pending_prefix(name_), id), stream::pack(next)});
  stored_.put({stream::with_id(stream::owned_prefix(name_, next.consumer), id), {}});
}

bool consumer_group::acknowledge(stream_id id) {
  auto previous = stream{*stored_}.pending(name_, id);
  return previous && stored_.remove(stream::with_id(stream::owned_prefix(name_, previous->consumer), id))
         && stored_.remove(stream::with_id(stream::pending_prefix(name_), id));
}

} // namespace synod::redis
