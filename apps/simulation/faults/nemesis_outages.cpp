// Disk errors that pass, and what they leave in the page cache.
#include "synod/apps/simulation/faults/nemesis.hpp"

#include "synod/actors/role/digest.hpp"

namespace synod::simulation {

namespace {

/// Makes the disk refuse a random kind of operation. Returns a description.
std::string refuse_operations(simulated_disk& refusing, random_stream random) {
  auto& faults = refusing.behaviour();
  auto suffix = random.of<std::string>({"", ".log", ".log", ".snapshot"});
  switch (random.below(6)) {
    case 0:
      faults.refuses_syncs = true;
      return "SYNCS";
    case 1:
      faults.refuses_writes = true;
      return "WRITES";
    case 2:
      faults.refuses_lookups = true;
      return "LOOKUPS";
    case 3: {
      auto begin = random.of<size_t>({0, disk::block_bytes, 4 * disk::block_bytes});
      refusing.refuse_reads(suffix, begin);
      return fmt::format("READS of *{} from offset {}", suffix, begin);
    }
    default:
      faults.refuses_read = [suffix, salt = random.next()](const std::string& path, size_t offset) {
        return path.ends_with(suffix) && hash_for_digest(fmt::format("{} {} {}", salt, path, offset)) % 6 == 0;
      };
      return fmt::format("READS of some blocks of *{}", suffix);
  }
}

} // namespace

void nemesis::start_disk_outages() {
  every(fault::disk_outage, std::chrono::seconds{10}, [this](auto& random) { start_disk_outage(random); });
  every(fault::eviction, std::chrono::milliseconds{500},
        [this](auto& random) { evict(random_victim(random), random.below(2) == 0 ? 1'000'000 : 500'000); });
  if (const auto& failing = context_.drawn.options.failing)
    for (auto* host : hosts_)
      if (failing->host.value_or(host->index()) == host->index())
        host->disk().fail_once(failing->kind, failing->number);
}

/// A running node reads little, so most outages include restarts, as a supervisor would cause them.
void nemesis::start_disk_outage(random_stream& random) {
  if (std::exchange(has_disk_outage_, true))
    return;
  auto nodes = random.below(2) == 0 ? victims_ : std::vector{random_victim(random)};
  auto starts = random.of<int>({0, 1, 1, 5});
  auto pause = random.around(std::chrono::milliseconds{400});
  const random_stream kind{random.next(), "kind of outage"};
  for (auto node : nodes) {
    auto refused = refuse_operations(hosts_[node]->disk(), kind);
    context_.tracer.note("fault", context_.time.now(), "{}'s DISK REFUSES {}", hosts_[node]->name(), refused);
    for (int i = 0; i < starts; ++i)
      later(i * pause, [this, node, pause] {
        if (!hosts_[node]->runs())
          return start_node(node);
        hosts_[node]->stop(simulated_host::stop_mode::kill);
        later(pause / 4, [this, node] { start_node(node); });
      });
  }
  later((starts + 1) * pause, [this, nodes] {
    has_disk_outage_ = false;
    for (auto node : nodes) {
      context_.tracer.note("fault", context_.time.now(), "{}'s disk works again", hosts_[node]->name());
      hosts_[node]->disk().end_outage();
    }
  });
}

void nemesis::evict(uint32_t node, uint32_t per_million) {
  if (hosts_[node]->disk().evict(per_million))
    context_.tracer.note("fault", context_.time.now(), "{}'s CACHE DROPS the data of a failed sync", hosts_[node]->name());
}

} // namespace synod::simulation
