#include "synod/apps/store/import/key_reader.hpp"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <utility>

namespace synod::ctl {

namespace {

constexpr int64_t max_value_limit_bytes = 32 << 20;
constexpr size_t min_page_elements = 2; // A page of a stream repeats the last element of the page before.
constexpr size_t first_page_elements = 16;
constexpr size_t write_bytes = 64u << 10; // A page is split into commands of about this size, far below `command-limit`.

/// An error that ends one attempt to read a large key.
struct unreadable_key {
  std::string why;
};

redis_reply without_error(redis_reply reply) {
  if (reply.is_error)
    throw unreadable_key{reply.text};
  return reply;
}

bool is_scanned(const scanned_key& key) {
  return key.type == "hash" || key.type == "set";
}

bool has_pages(const scanned_key& key) {
  return key.type == "string" || key.type == "list" || key.type == "zset" || is_scanned(key);
}

/// Returns a string's value without the count that Redis caches in a HyperLogLog, because each PFCOUNT may change that.
redis_command lasting_parts(std::string_view value) {
  constexpr size_t count_offset = 8, header_bytes = 16;
  auto is_hyperloglog = value.size() >= header_bytes && value.starts_with("HYLL") && (value[4] == 0 || value[4] == 1);
  return is_hyperloglog ? redis_command{value.substr(0, count_offset), value.substr(header_bytes)} : redis_command{value};
}

void set_type(scanned_key& key, const redis_reply& reply) {
  key.type = reply.text;
  if (reply.is_error)
    key.problem = reply.text;
  else if (!has_pages(key) && key.type != "stream" && !key.is_gone())
    key.problem = "Synod does not have the type " + key.type;
}

/// Returns the cursor of the next page, or "0" after the last page. For lists and sorted sets, a cursor is an index.
std::string cursor_after(const scanned_key& key, const std::string& cursor, size_t count, const redis_reply& page) {
  if (is_scanned(key))
    return page[0].text;
  return page.elements.size() < (key.type == "zset" ? 2 : 1) * count ? "0" : std::to_string(std::stoull(cursor) + count);
}

/// The digest is a sum, because servers return the elements of hashes and sets in different orders.
void add_to_digest(scanned_key& key, std::span<const std::string_view> element, uint64_t seed = 0) {
  for (auto part : element)
    seed = XXH3_64bits_withSeed(part.data(), part.size(), seed);
  key.digest += seed;
}

/// Notes the fields of a reply to XINFO that have a value and are not `known`. Each new feature of streams has added such fields.
void note_unknown_fields(scanned_key& key, const redis_reply& fields, std::initializer_list<std::string_view> known) {
  for (size_t i = 0; i + 1 < fields.elements.size(); i += 2) {
    auto &name = fields[i].text, &value = fields[i + 1].text;
    if (std::ranges::contains(known, name) || (fields[i + 1].elements.empty() && (value.empty() || value == "0")))
      continue;
    key.omitted = name == "pids-tracked" || name == "iids-tracked"
                    ? "the ids of idempotent producers (XADD IDMP), so a repeated XADD adds a second entry"
                    : "an unknown feature of the stream (" + name + " in XINFO)";
  }
}

} // namespace

key_reader::key_reader(redis_client& server, writer write) : server_{server}, write_{std::move(write)} {}

// This uses no transactions, because a Redis above its maxmemory refuses even reads in them.
std::vector<scanned_key*> key_reader::read_small(std::span<scanned_key> keys) {
  std::vector<bool> is_large(keys.size());
  for (size_t i = 0; i < keys.size(); ++i) {
    server_.send({"TYPE", keys[i].name}, [&, i](auto& reply) { set_type(keys[i], reply); });
    // The server buffers all replies of a pipeline, so that many large ones could exhaust its memory.
    server_.send({"MEMORY", "USAGE", keys[i].name}, [&, i](auto& size) { is_large[i] = size.number() > max_small_key_bytes; });
  }
  server_.wait();
  for (size_t i = 0; i < keys.size(); ++i) {
    if (keys[i].is_gone() || !keys[i].problem.empty()) {
      is_large[i] = false;
      continue;
    }
    if ((is_large[i] = is_large[i] || !has_pages(keys[i])))
      continue;
    request_page(keys[i], "0", max_page_elements, [&, i](auto& page) {
      is_large[i] = page.is_error || page.is_nil || cursor_after(keys[i], "0", max_page_elements, page) != "0"
                    || (keys[i].type != "string" && (is_scanned(keys[i]) ? page[1] : page).elements.empty());
      if (!is_large[i]) // Otherwise the key is large, or was deleted or replaced after TYPE.
        write_page(keys[i], "0", page);
    });
    server_.send({"PTTL", keys[i].name}, [&, i](auto& remaining) {
      if (!(is_large[i] = is_large[i] || remaining.is_error))
        write_expiry(keys[i], remaining.number());
    });
  }
  server_.wait();
  std::vector<scanned_key*> large;
  for (size_t i = 0; i < keys.size(); ++i)
    if (is_large[i])
      large.push_back(&keys[i]);
  return large;
}

void key_reader::read_large(scanned_key& key) {
  for (int attempt = 1; key.problem.empty(); ++attempt) {
    key.digest = 0;
    key.omitted.clear();
    page_elements_ = first_page_elements;
    write_(key, {"DEL", key.temporary_name});
    server_.require({"WATCH", key.name});
    std::string failure;
    int64_t remaining_ms = 0;
    try {
      set_type(key, server_.call({"TYPE", key.name}));
      read_content(key);
      remaining_ms = without_error(server_.call({"PTTL", key.name})).number();
    } catch (const unreadable_key& error) {
      failure = error.why;
    }
    server_.send({"MULTI"});
    auto is_consistent_anyway = failure.empty() && (key.type == "string" || key.is_gone());
    key.is_busy = server_.require({"EXEC"}).is_nil && !is_consistent_anyway;
    if (key.is_busy)
      failure = "it has changed during each attempt to read it; stop its writers";
    if (failure.empty())
      return write_expiry(key, remaining_ms);
    if (attempt == max_attempts)
      key.problem = failure;
  }
}

void key_reader::read_content(scanned_key& key) {
  if (key.type == "stream")
    return read_stream(key);
  if (!has_pages(key))
    return;
  if (auto size = key.type == "string" ? server_.call({"STRLEN", key.name}).number() : 0; size > max_value_limit_bytes)
    throw unreadable_key{"its " + std::to_string(size) + " bytes are more than any value-limit"};
  std::string cursor = "0";
  do {
    size_t count = 0;
    auto page = fetch_page([&](size_t wanted, auto on_reply) { request_page(key, cursor, wanted, std::move(on_reply)); }, count);
    if (page.is_nil)
      key.type = "none";
    else
      write_page(key, cursor, page);
    cursor = cursor_after(key, cursor, count, page);
  } while (cursor != "0" && key.problem.empty());
}

void key_reader::request_page(const scanned_key& key, const std::string& cursor, size_t count, redis_client::handler on_reply) {
  if (key.type == "string")
    return server_.send({"GET", key.name}, std::move(on_reply));
  if (is_scanned(key))
    return server_.send({key.type == "hash" ? "HSCAN" : "SSCAN", key.name, cursor, "COUNT", std::to_string(count)},
                        std::move(on_reply));
  auto last = std::to_string(std::stoull(cursor) + count - 1);
  if (key.type == "list")
    return server_.send({"LRANGE", key.name, cursor, last}, std::move(on_reply));
  server_.send({"ZRANGE", key.name, cursor, last, "WITHSCORES"}, std::move(on_reply));
}

/// Returns a page, sets `count` to the number of elements that it has requested, and adapts the size of the next page.
redis_reply key_reader::fetch_page(const page_request& request, size_t& count) {
  redis_reply page;
  do { // An error may mean that the reply was too large.
    count = std::exchange(page_elements_, min_page_elements);
    request(count, [&](const redis_reply& reply) { page = reply; });
    server_.wait();
  } while (page.is_error && count > min_page_elements);
  auto fitting = count * page_bytes / (server_.reply_bytes() + 1);
  page_elements_ = std::clamp(fitting, min_page_elements, std::min(4 * count, max_page_elements));
  return without_error(std::move(page));
}

void key_reader::write_page(scanned_key& key, const std::string& cursor, const redis_reply& page) {
  if (key.type == "string") {
    add_to_digest(key, lasting_parts(page.text));
    return write_(key, {"SET", key.temporary_name, page.text});
  }
  auto is_list = key.type == "list", is_sorted = key.type == "zset", is_hash = key.type == "hash";
  auto& items = is_scanned(key) ? page[1] : page;
  size_t width = is_sorted || is_hash ? 2 : 1, bytes = 0, first_index = is_list ? std::stoull(cursor) : 0;
  redis_command command{is_list ? "RPUSH" : is_sorted ? "ZADD" : is_hash ? "HSET" : "SADD", key.temporary_name};
  for (size_t i = 0; i < items.elements.size(); i += width) {
    if (width == 2)
      command.push_back(items[is_sorted ? i + 1 : i].text);
    command.push_back(items[is_hash ? i + 1 : i].text);
    if (is_sorted) // Releases of Redis print the same score differently. Adding 0 turns -0 into 0.
      add_to_digest(key, std::span{command}.last(1),
                    std::bit_cast<uint64_t>(std::strtod(items[i + 1].text.c_str(), nullptr) + 0.0));
    else
      add_to_digest(key, std::span{command}.last(width), is_list ? first_index + i : 0);
    for (auto argument : std::span{command}.last(width))
      bytes += argument.size();
    if (bytes >= write_bytes || i + width == items.elements.size()) {
      write_(key, command);
      command.resize(2);
      bytes = 0;
    }
  }
}

// The remaining time is copied instead of the deadline, because the clocks of the two servers may differ.
void key_reader::write_expiry(scanned_key& key, int64_t remaining_ms) {
  if (remaining_ms == -2)
    key.type = "none";
  if (remaining_ms < 0)
    return;
  using std::chrono::milliseconds;
  constexpr int64_t max_ms = INT64_MAX / 2; // Synod would refuse a deadline that overflows.
  remaining_ms = std::min(remaining_ms, max_ms);
  key.deadline = std::chrono::floor<milliseconds>(std::chrono::system_clock::now()) + milliseconds{remaining_ms};
  write_(key, {"PEXPIRE", key.temporary_name, std::to_string(remaining_ms)});
}

// -- streams ------------------------------------------------------------------

void key_reader::read_stream(scanned_key& key) {
  auto& stream = key.temporary_name;
  write_(key, {"XADD", stream, "MAXLEN", "0", "0-1", "", ""}); // Creates an empty stream.
  write_(key, {"XSETID", stream, "0-0"});
  auto groups = without_error(server_.call({"XINFO", "GROUPS", key.name}));
  for (auto& group : groups.elements)
    read_group(key, group);
  page_elements_ = first_page_elements;
  for_each_by_id(key, {"XRANGE", key.name}, [&](const redis_reply& entry) {
    redis_command command{"XADD", stream, entry[0].text};
    for (auto& field : entry[1].elements)
      command.push_back(field.text);
    add_to_digest(key, std::span{command}.subspan(2));
    write_(key, command);
  });
  auto header = without_error(server_.call({"XINFO", "STREAM", key.name}));
  note_unknown_fields(key, header,
                      {"length", "radix-tree-keys", "radix-tree-nodes", "last-generated-id", "max-deleted-entry-id",
                       "entries-added", "recorded-first-entry-id", "groups", "first-entry", "last-entry", "idmp-duration",
                       "idmp-maxsize", "iids-added", "iids-duplicates"});
  redis_command command{"XSETID", stream, header.field("last-generated-id")};
  add_to_digest(key, std::span{command}.last(1));
  if (auto added = header.field("entries-added"); !added.empty())
    command.insert(command.end(), {"ENTRIESADDED", added, "MAXDELETEDID", header.field("max-deleted-entry-id")});
  else // before Redis 7; the placeholders must not count
    command.insert(command.end(), {"ENTRIESADDED", header.field("length")});
  write_(key, command);
}

/// Requires that the copy has no entries and the last id 0-0, and leaves it so.
void key_reader::read_group(scanned_key& key, const redis_reply& group) {
  auto& stream = key.temporary_name;
  auto name = group.field("name"), last_id = group.field("last-delivered-id"), entries_read = group.field("entries-read");
  note_unknown_fields(key, group, {"name", "consumers", "pending", "last-delivered-id", "entries-read", "lag"});
  add_to_digest(key, redis_command{"group", name, last_id});
  write_(key, {"XGROUP", "CREATE", stream, name, last_id, "ENTRIESREAD", entries_read.empty() ? "-1" : entries_read});
  auto consumers = without_error(server_.call({"XINFO", "CONSUMERS", key.name, name}));
  for (auto& consumer : consumers.elements) {
    if (!consumer.field("name").empty()) // Only the copy has a consumer for released entries.
      add_to_digest(key, redis_command{"consumer", name, consumer.field("name")});
    write_(key, {"XGROUP", "CREATECONSUMER", stream, name, consumer.field("name")});
  }
  // XCLAIM needs an entry, but a pending entry may have been deleted. So each one is claimed on a placeholder.
  for_each_by_id(key, {"XPENDING", key.name, name}, [&](const redis_reply& pending) {
    auto &id = pending[0].text, &consumer = pending[1].text, &idle_ms = pending[2].text, &deliveries = pending[3].text;
    add_to_digest(key, redis_command{"pending", name, id, consumer, deliveries});
    write_(key, {"XADD", stream, id, "", ""});
    auto is_released = idle_ms.starts_with('-'); // The oldest time lets any consumer claim the copy at once.
    if (is_released)
      key.omitted = "the release of entries by XNACK; they are pending for a consumer with an empty name";
    write_(key, {"XCLAIM", stream, name, consumer, "0", id, is_released ? "TIME" : "IDLE",
                 is_released ? std::string_view{"0"} : idle_ms, "RETRYCOUNT", deliveries, "FORCE", "JUSTID"});
  });
  write_(key, {"XTRIM", stream, "MAXLEN", "0"});
  write_(key, {"XSETID", stream, "0-0"});
}

/// Calls `use` with each element of XRANGE or XPENDING. Pages overlap, because exclusive ranges need Redis 6.2.
void key_reader::for_each_by_id(scanned_key& key, const redis_command& start, const redis_client::handler& use) {
  std::string last_id = "-";
  auto request = [&](size_t count, redis_client::handler on_reply) {
    auto command = start;
    auto count_text = std::to_string(count);
    command.insert(command.end(), {last_id, "+"});
    if (start[0] == "XRANGE")
      command.push_back("COUNT");
    command.push_back(count_text);
    server_.send(command, std::move(on_reply));
  };
  for (auto is_complete = false; !is_complete && key.problem.empty();) {
    size_t count = 0;
    auto page = fetch_page(request, count);
    for (auto& element : page.elements)
      if (std::exchange(last_id, element[0].text) != element[0].text)
        use(element);
    is_complete = page.elements.size() < count;
  }
}

} // namespace synod::ctl
