#include "synod/actors/http/metrics_text.hpp"

#include "synod/actors/role/diagnostics/never_destroyed.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <array>

namespace synod::http {

namespace {

using unit = schema::Entry::Unit;

constexpr std::array histogram_suffixes{"_bucket", "_sum", "_count"};
constexpr size_t max_text_bytes = 256; // of a name, a label or a help text

/// Returns `number` divided by 10 to the power of `decimals`, exactly and without trailing zeros.
std::string decimal(int64_t number, size_t decimals) {
  auto digits =
    fmt::format("{:0{}}", number < 0 ? 0 - static_cast<uint64_t>(number) : static_cast<uint64_t>(number), decimals + 1);
  digits.insert(digits.size() - decimals, ".");
  digits.erase(digits.find_last_not_of('0') + 1);
  if (digits.ends_with('.'))
    digits.pop_back();
  return (number < 0 ? "-" : "") + digits;
}

/// Replaces every byte that would need an escape, or that could be invalid UTF-8.
std::string plain_text(std::string_view text) {
  std::string plain{text.substr(0, max_text_bytes)};
  std::replace_if(
    plain.begin(), plain.end(), [](char byte) { return byte < ' ' || byte > '~' || byte == '"' || byte == '\\'; }, '?');
  return plain;
}

bool is_built_in(schema::RoleStatus::Reader part) {
  constexpr std::array names{"http", "node", "process", "replica", "leader", "acceptor", "gateway"};
  return std::any_of(names.begin(), names.end(), [&](auto* name) { return part.getRole() == name; });
}

} // namespace

std::string metric_name(std::string_view role, schema::Entry::Reader entry) {
  auto words = "_" + snake_case(entry.getName().cStr()).substr(0, max_text_bytes) + "_";
  auto move_to_end = [&](const std::string& word, const char* suffix) {
    if (auto at = words.rfind("_" + word + "_"); at != words.npos)
      words.erase(at, word.size() + 1);
    words += suffix;
  };
  if (entry.getUnit() == unit::BYTES)
    move_to_end("bytes", "bytes_");
  else if (entry.getUnit() == unit::MILLISECONDS)
    move_to_end(words.ends_with("_seconds_") ? "seconds" : "ms", "seconds_");
  else if (entry.getUnit() == unit::MICROSECONDS || entry.isHistogram())
    move_to_end(words.ends_with("_seconds_") ? "seconds" : "us", "seconds_");
  if (entry.getIsCounter())
    move_to_end("total", "total_");
  return snake_case(fmt::format("synod {}{}", role, words));
}

void metrics_text::add(const std::string& cluster, schema::NodeStatus::Reader status, schema::RoleStatus::Reader of_port) {
  node_label_ = fmt::format("node=\"{}\"", plain_text(status.getNode().cStr()));
  claimed_.clear();
  series_ = omitted_ = 0;
  auto& omitted = *claim("synod_omitted_entries", "gauge", "Status entries that exceed the limit on series or repeat a name", 1);
  add_line(*claim("synod_build_info", "gauge", "The cluster and the release of this node", 1), "synod_build_info",
           fmt::format(",cluster=\"{}\",version=\"{}\"", plain_text(cluster), plain_text(status.getVersion().cStr())), "1");
  auto parts = parts_of(status);
  parts.push_back(of_port);
  auto users_parts = std::stable_partition(parts.begin(), parts.end(), is_built_in);
  std::for_each(parts.begin(), users_parts, [this](auto part) { add_entries(part); });
  add_problems(parts);
  for (auto part : parts)
    if (part.getRole() == "replica")
      add_interrupted_command(part.getReplica());
  std::for_each(users_parts, parts.end(), [this](auto part) { add_entries(part); });
  add_line(omitted, "synod_omitted_entries", "", std::to_string(omitted_));
}

/// Returns the family to which `series` series of the node may be added, or null if the entry must be omitted.
metrics_text::family* metrics_text::claim(const std::string& name, const char* type, std::string_view help, size_t series) {
  auto is_histogram = std::string_view{type} == "histogram";
  auto collides = [&](const char* suffix) {
    auto stem = families_.find(name.ends_with(suffix) ? name.substr(0, name.rfind('_')) : "");
    return (stem != families_.end() && stem->second.type == "histogram") || (is_histogram && families_.contains(name + suffix));
  };
  auto known = families_.find(name);
  if (series_ + series > max_series || (known != families_.end() && known->second.type != type)
      || std::any_of(histogram_suffixes.begin(), histogram_suffixes.end(), collides) || !claimed_.insert(name).second) {
    ++omitted_;
    return nullptr;
  }
  series_ += series;
  return &families_.try_emplace(name, family{type, plain_text(help)}).first->second;
}

void metrics_text::add_line(family& to, std::string_view name, std::string_view labels, std::string_view value) const {
  to.lines.append(name).append("{").append(node_label_).append(labels).append("} ").append(value).append("\n");
}

void metrics_text::add_entries(schema::RoleStatus::Reader part) {
  for (auto entry : part.getEntries()) {
    if (!entry.isNumber() && !entry.isFlag() && !entry.isHistogram())
      continue;
    auto name = metric_name(part.getRole().cStr(), entry);
    if (entry.isHistogram()) {
      add_histogram(name, entry);
      continue;
    }
    auto help = entry.hasHelp() ? entry.getHelp() : entry.getName();
    auto* to = claim(name, entry.getIsCounter() ? "counter" : "gauge", help.cStr(), 1);
    auto decimals = entry.getUnit() == unit::MILLISECONDS ? 3u : entry.getUnit() == unit::MICROSECONDS ? 6u : 0u;
    if (to)
      add_line(*to, name, "", decimal(entry.isFlag() ? entry.getFlag() : entry.getNumber(), decimals));
  }
}

void metrics_text::add_histogram(const std::string& name, schema::Entry::Reader entry) {
  static const auto& labels = never_destroyed([] {
    std::vector<std::string> all;
    all.reserve(std::size(latency_histogram::bounds_us) + 1);
    for (auto bound : latency_histogram::bounds_us)
      all.push_back(fmt::format(",le=\"{}\"", decimal(bound, 6)));
    all.push_back(",le=\"+Inf\"");
    return all;
  }());
  auto counts = entry.getHistogram().getCounts();
  auto* to = claim(name, "histogram", (entry.hasHelp() ? entry.getHelp() : entry.getName()).cStr(), labels.size() + 2);
  if (!to)
    return;
  uint64_t count = 0;
  auto bucket = name + "_bucket";
  for (unsigned i = 0; i < labels.size(); ++i) {
    count += i < counts.size() ? counts[i] : 0;
    add_line(*to, bucket, labels[i], std::to_string(count));
  }
  add_line(*to, name + "_sum", "", decimal(static_cast<int64_t>(entry.getHistogram().getSumNs()), 9));
  add_line(*to, name + "_count", "", std::to_string(count));
}

/// The time is replicated state, so an alert also sees a failure that has preceded the latest restart.
void metrics_text::add_interrupted_command(schema::ReplicaFacts::Reader facts) {
  constexpr auto* name = "synod_replica_last_interrupted_command_timestamp_seconds";
  auto last = facts.getLastInterrupted();
  if (auto* to = claim(name, "gauge", "When the latest command that had stopped every replica has failed, or 0", 1))
    add_line(*to, name, fmt::format(",command=\"{}\"", plain_text(last.getCommand().cStr())), decimal(last.getLogTime(), 3));
}

/// Several parts may report the same code.
void metrics_text::add_problems(const std::vector<schema::RoleStatus::Reader>& parts) {
  std::map<std::string, bool> is_present;
  std::vector<std::string> codes; // in the order of the parts
  for (auto part : parts)
    for (auto problem : part.getProblems()) {
      auto [entry, fresh] = is_present.try_emplace(plain_text(problem.getCode().cStr()));
      entry->second |= problem.getText().size() > 0;
      if (fresh)
        codes.push_back(entry->first);
    }
  auto count = std::min(codes.size(), max_series - series_);
  omitted_ += codes.size() - count;
  auto* to =
    count > 0 ? claim("synod_problem", "gauge", "Whether the node has this problem; see the cluster's status", count) : nullptr;
  for (size_t i = 0; to && i < count; ++i)
    add_line(*to, "synod_problem", fmt::format(",code=\"{}\"", codes[i]), is_present.at(codes[i]) ? "1" : "0");
}

std::string metrics_text::text() const {
  std::string all;
  for (auto& [name, each] : families_)
    all.append("# HELP ")
      .append(name)
      .append(" ")
      .append(each.help)
      .append("\n# TYPE ")
      .append(name)
      .append(" ")
      .append(each.type)
      .append("\n")
      .append(each.lines);
  return all;
}

} // namespace synod::http
