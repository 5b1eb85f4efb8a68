#include "synod/apps/store/import/key_copier.hpp"

#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <set>

namespace synod::ctl {

namespace {

constexpr const char* temporary_prefix = "__synod_import__:";
constexpr const char* keys_per_scan = "1000";
constexpr const char* replace_advice = "; --replace overwrites it";
constexpr const char* marker_is_lost = "another import has started, or the database was flushed; run one import at a time";

std::string unique_marker() {
  return fmt::format("{}{:016x}:", temporary_prefix, system_random());
}

/// A copy expires a little later than its original, and log time may drift.
constexpr std::chrono::minutes expiry_tolerance{1};

bool is_reserved(std::string_view name) {
  return name.starts_with(temporary_prefix) || name == redis::change_feed_key;
}

bool have_similar_expiry(const scanned_key& one, const scanned_key& other) {
  if (!one.deadline || !other.deadline)
    return one.deadline == other.deadline;
  return std::chrono::abs(*one.deadline - *other.deadline) < expiry_tolerance;
}

bool expires_soon(const scanned_key& key) {
  auto now = std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
  return key.deadline && *key.deadline - now < expiry_tolerance;
}

void read_all(key_reader& reader, std::span<scanned_key> keys) {
  for (auto* key : reader.read_small(keys))
    reader.read_large(*key);
}

} // namespace

key_copier::key_copier(redis_client& source, redis_client& target, import_report& report, mode how)
  : source_{source},
    target_{target},
    report_{report},
    mode_{how},
    is_source_synod_{source.require({"INFO", "replication"}).text.contains("synod_ready:")},
    marker_{unique_marker()},
    copying_reader_{source, [this](auto& key, auto& command) { write(key, command); }},
    source_reader_{source, [this](auto&, auto&) { report_.show_progress(); }},
    target_reader_{target, [this](auto&, auto&) { report_.show_progress(); }} {}

void key_copier::delete_leftovers(uint32_t database) {
  target_.require({"SELECT", std::to_string(database)});
  delete_temporary_keys(temporary_prefix);
}

void key_copier::delete_temporary_keys(const std::string& prefix) {
  std::string cursor = "0";
  do {
    auto page = target_.require({"SCAN", cursor, "MATCH", prefix + "*", "COUNT", "10000"});
    redis_command command{"DEL"};
    for (auto& key : page[1].elements)
      command.insert(command.end(), {key.text, std::string_view{key.text}.substr(0, marker_.size())});
    if (command.size() > 1)
      target_.require(command);
    cursor = page[0].text;
  } while (cursor != "0");
}

void key_copier::copy_database(uint32_t database) {
  select(database);
  try {
    std::string cursor = "0";
    do {
      report_.show_progress();
      auto page = source_.require({"SCAN", cursor, "COUNT", keys_per_scan});
      copy_keys(page[1]);
      cursor = page[0].text;
    } while (cursor != "0");
  } catch (const import_failure&) {
    clean_up();
    throw;
  }
}

void key_copier::clean_up() {
  try {
    target_.discard_replies();
    delete_temporary_keys(marker_);
  } catch (const import_failure&) {
    print_warning(fmt::format("keys named {}* may remain in Synod; the next import deletes them", temporary_prefix));
  }
}

void key_copier::select(uint32_t database) {
  if (database != database_) // Some proxies have no SELECT.
    source_.require({"SELECT", std::to_string(database)});
  database_ = database;
  target_.require({"SELECT", std::to_string(database)});
}

std::vector<scanned_key> key_copier::mirror(std::span<const std::string_view> names) {
  std::vector<scanned_key> keys;
  for (auto name : names) {
    if (is_reserved(name))
      report_.skip_key(database_, name, "Synod reserves this name");
    else
      keys.push_back({std::string{name}});
  }
  create(keys);
  for (auto& key : keys)
    if (key.is_gone())
      target_.send({"DEL", key.name}, [&](const redis_reply& reply) {
        if (reply.is_error)
          report_.extra_key(database_, key.name, reply.text);
      });
  target_.wait();
  return keys;
}

std::vector<scanned_key> key_copier::find_differences(std::span<const std::string_view> names) {
  std::vector<scanned_key> keys;
  for (auto name : names)
    keys.push_back({std::string{name}});
  auto copies = keys;
  read_all(source_reader_, keys);
  read_all(target_reader_, copies);
  for (size_t i = 0; i < keys.size(); ++i) {
    auto &key = keys[i], &copy = copies[i];
    if (!key.problem.empty() || key.is_gone() || (copy.is_gone() && expires_soon(key)))
      continue;
    if (!copy.problem.empty())
      key.problem = "its copy cannot be compared: " + copy.problem;
    else if (key.type != copy.type || key.digest != copy.digest || !have_similar_expiry(key, copy))
      key.problem = "its copy differs; check that no other client writes to Synod";
    else
      ++report_.equal;
  }
  std::erase_if(keys, [](auto& key) { return key.problem.empty(); });
  return keys;
}

void key_copier::check_extra_keys(uint32_t database, bool deletes) {
  if (auto selected = database == database_ ? redis_reply{} : source_.call({"SELECT", std::to_string(database)});
      !selected.is_error)
    database_ = database;
  else if (!selected.text.starts_with("ERR")) // Otherwise the source has no such database.
    throw import_failure{"the source refuses SELECT: " + selected.text};
  target_.require({"SELECT", std::to_string(database)});
  std::string cursor = "0";
  do {
    report_.show_progress();
    auto page = target_.require({"SCAN", cursor, "COUNT", keys_per_scan});
    for (auto name : missing_in_source(page[1], database))
      target_.send({deletes ? "DEL" : "PTTL", name}, [&, name](const redis_reply& reply) {
        std::chrono::milliseconds remaining{reply.number()};
        if (reply.is_error)
          report_.extra_key(database, name, reply.text);
        else if (deletes)
          report_.deleted_key(database, name);
        else if (reply.number() == -1 || remaining >= expiry_tolerance) // Otherwise the original may just have expired.
          report_.extra_key(database, name, "the source does not have this key; see the option --extra-keys");
      });
    target_.wait();
    cursor = page[0].text;
  } while (cursor != "0");
}

/// Leaves out the keys that belong to another node of a Redis Cluster.
std::vector<std::string_view> key_copier::missing_in_source(const redis_reply& names, uint32_t database) {
  std::vector<std::string_view> missing;
  for (auto& key : names.elements) {
    std::string_view name = key.text;
    if (is_reserved(name))
      continue;
    if (database != database_)
      missing.push_back(name);
    else
      source_.send({"EXISTS", name}, [&, name](const redis_reply& count) {
        if (!count.is_error && count.number() == 0)
          missing.push_back(name);
        else if (count.is_error && !count.text.starts_with("MOVED ") && !count.text.starts_with("ASK "))
          report_.extra_key(database, name, "the source may not have this key: " + count.text);
      });
  }
  source_.wait();
  return missing;
}

void key_copier::copy_keys(const redis_reply& names) {
  std::set<std::string_view> unique_names; // SCAN may repeat a key.
  for (auto& name : names.elements)
    unique_names.insert(name.text);
  std::vector<scanned_key> existing, missing;
  for (auto name : unique_names) {
    if (is_reserved(name))
      report_.skip_key(database_, name, "Synod reserves this name");
    else
      target_.send({"EXISTS", name}, [&, name](const redis_reply& count) {
        if (count.is_error)
          return report_.skip_key(database_, name, count.text);
        (count.number() > 0 && mode_ == mode::keep ? existing : missing).push_back({std::string{name}});
      });
  }
  target_.wait();
  compare(existing);
  create(missing);
}

void key_copier::compare(std::vector<scanned_key>& keys) {
  auto copies = keys;
  read_all(source_reader_, keys);
  read_all(target_reader_, copies);
  std::vector<scanned_key> missing;
  for (size_t i = 0; i < keys.size(); ++i) {
    auto &key = keys[i], &copy = copies[i];
    if (!key.problem.empty())
      report_.skip_key(database_, key.name, key.problem);
    else if (key.is_gone())
      ++report_.gone;
    else if (copy.is_gone())
      missing.push_back({key.name});
    else if (!copy.problem.empty())
      report_.skip_key(database_, key.name, "it exists in Synod and cannot be compared: " + copy.problem);
    else if (key.type != copy.type || key.digest != copy.digest)
      report_.skip_key(database_, key.name, std::string{"it exists in Synod with other content"} + replace_advice);
    else if (!have_similar_expiry(key, copy))
      report_.skip_key(database_, key.name, std::string{"it exists in Synod with another expiry"} + replace_advice);
    else
      count_equal(key);
  }
  create(missing);
}

void key_copier::count_equal(const scanned_key& key) {
  ++report_.equal;
  if (!key.omitted.empty())
    report_.skip_part(database_, key.name, key.omitted);
}

void key_copier::create(std::vector<scanned_key>& keys) {
  if (keys.empty())
    return;
  target_.require({"SET", marker_, ""});
  if (is_source_synod_
      && source_.require({"EXISTS", marker_}).number() > 0) // A copy would overwrite the writes since its reading.
    throw import_failure{"the source is the cluster itself"};
  for (size_t i = 0; i < keys.size(); ++i)
    keys[i].temporary_name = marker_ + std::to_string(i);
  auto large = copying_reader_.read_small(keys);
  std::span<scanned_key> unpublished = keys;
  auto due = std::chrono::steady_clock::now() + max_unpublished_time;
  for (auto* key : large) {
    if (unpublished_bytes_ >= max_unpublished_bytes || std::chrono::steady_clock::now() >= due) {
      auto complete = static_cast<size_t>(key - unpublished.data());
      publish(unpublished.first(complete));
      unpublished = unpublished.subspan(complete);
      due = std::chrono::steady_clock::now() + max_unpublished_time;
    }
    copying_reader_.read_large(*key);
  }
  publish(unpublished);
  if (target_.require({"DEL", marker_}).number() == 0) // A key that the other import has deleted may have counted as expired.
    throw import_failure{marker_is_lost};
}

void key_copier::write(scanned_key& key, const redis_command& command) {
  for (auto argument : command)
    unpublished_bytes_ += argument.size();
  target_.send(command, [&key](const redis_reply& reply) {
    if (reply.is_error && key.problem.empty())
      key.problem = reply.text;
  });
  report_.show_progress();
}

void key_copier::publish(std::span<scanned_key> keys) {
  if (target_.require({"EXISTS", marker_}).number() == 0) // This also waits for the replies to all writes.
    throw import_failure{marker_is_lost};
  for (auto& key : keys) {
    if (key.is_busy && mode_ == mode::mirror)
      continue;
    if (!key.problem.empty())
      report_.skip_key(database_, key.name, key.problem);
    else if (key.is_gone())
      ++report_.gone;
    else
      target_.send({mode_ == mode::keep ? "RENAMENX" : "RENAME", key.temporary_name, key.name},
                   [this, &key](const redis_reply& reply) { count_renamed(key, reply); });
  }
  redis_command command{"DEL"}; // for the keys that were not renamed
  for (auto& key : keys)
    command.push_back(key.temporary_name);
  if (!keys.empty())
    target_.require(command);
  unpublished_bytes_ = 0;
}

void key_copier::count_renamed(scanned_key& key, const redis_reply& reply) {
  if (reply.text == "ERR no such key" && key.deadline)
    key.type = "none"; // `mirror` must delete an older copy.
  if (key.is_gone())
    ++report_.gone;
  else if (reply.is_error)
    report_.skip_key(database_, key.name, reply.text);
  else if (reply.text == "0")
    report_.skip_key(database_, key.name, std::string{"it was created in Synod meanwhile"} + replace_advice);
  else
    ++report_.copied;
  if (!key.omitted.empty())
    report_.skip_part(database_, key.name, key.omitted);
}

} // namespace synod::ctl
