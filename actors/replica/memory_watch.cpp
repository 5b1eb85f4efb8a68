#include "synod/actors/replica/memory_watch.hpp"

#include <spdlog/spdlog.h>

#include <utility>

namespace synod {

namespace {

/// Data above this part of the capacity is a problem.
constexpr unsigned nearly_full_percent = 85;

uint64_t percent_of(uint64_t bytes, unsigned percent) {
  return bytes / 100 * percent + bytes % 100 * percent / 100;
}

void write(const std::vector<memory_demand::setting>& settings, uint64_t limit, auto to) {
  auto list = to.initMemorySettings(static_cast<unsigned>(settings.size()));
  for (unsigned i = 0; i < list.size(); ++i) {
    list[i].setName(settings[i].name);
    list[i].setBytes(settings[i].bytes);
    list[i].setMaxBytes(percent_of(limit, settings[i].max_percent));
  }
}

} // namespace

void memory_watch::check_settings(const memory_demand& demand) {
  auto limit = demand.settings.empty() ? std::nullopt : host_.memory_limit();
  checked_ = limit ? demand.settings : std::vector<memory_demand::setting>{};
  checked_limit_ = limit.value_or(0);
  data_bytes_ = demand.data_bytes;
  for (auto& [name, bytes, max_percent] : checked_) {
    if (auto max_bytes = percent_of(checked_limit_, max_percent); bytes > max_bytes) {
      auto text = fmt::format("{} is {} MiB, but the memory limit of {} MiB allows only {} MiB", name, bytes >> 20,
                              checked_limit_ >> 20, max_bytes >> 20);
      if (std::exchange(warnings_[name], text) != text)
        host_.log().warn("replica: {}, so the kernel may kill this node; lower the setting or add memory", text);
    } else if (warnings_.erase(name) > 0) {
      host_.log().info("replica: {} now fits into the memory of this node", name);
    }
  }
}

void memory_watch::describe(const memory_demand& demand, uint64_t snapshot_bytes, status_entries& to,
                            schema::ReplicaFacts::Builder facts) const {
  auto limit = host_.memory_limit();
  if (!limit)
    return;
  auto data_bytes = demand.data_bytes.value_or(snapshot_bytes), capacity = percent_of(*limit, memory_demand::data_percent);
  to.gauge("data capacity bytes", in_bytes(capacity), "Size of the data for which this replica has the memory")
    .problem("memory-low", data_bytes > percent_of(capacity, nearly_full_percent),
             fmt::format("this node has {} MiB of data, and its memory limit of {} MiB allows {} MiB; add memory or delete data",
                         data_bytes >> 20, *limit >> 20, capacity >> 20));
  write(demand.settings, *limit, facts);
}

void memory_watch::write_settings(uint64_t snapshot_bytes, schema::Performed::Builder to) const {
  to.setDataBytes(data_bytes_.value_or(snapshot_bytes));
  if (!checked_.empty())
    write(checked_, checked_limit_, to);
}

} // namespace synod
