#include "synod/apps/store/with_store.hpp"

#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/memory_budget.hpp"
#include "synod/apps/store/state/previewed_machine.hpp"

namespace synod {

namespace {

state_machine_definition store_definition() {
  using kind = option_spec::kind;
  return {"key-value",
          "Redis's data types and commands",
          {{"value-limit", kind::bytes, "8MiB", "maximum size of a value, until CONFIG SET proto-max-bulk-len changes it", 1024,
            redis::store_limits::max_bulk_bytes},
           {"store-limit", kind::bytes, "4GiB",
            "initial value of maxmemory, the maximum size of all keys and values; the default follows from the memory", 1 << 20,
            INT64_MAX, true, memory_budget::store_bytes},
           {"script-memory", kind::bytes, "512MiB", "initial value of synod-script-memory; the default falls with the memory",
            1 << 20, redis::store_limits::max_script_bytes, true, memory_budget::script_bytes},
           // Lets a restore recognize the defaults of the previous two.
           {"bootstrap-memory", kind::bytes, "0", "", 0, int64_t{1} << 47, true, [](uint64_t bytes) { return bytes; }}},
          [](const option_values& options, uint64_t seed) {
            return std::make_unique<redis::previewed_machine>(
              redis::machine::limits{.value_bytes = options.bytes("value-limit"),
                                     .store_bytes = options.bytes("store-limit"),
                                     .script_bytes = options.bytes("script-memory"),
                                     .memory_bytes = options.bytes("bootstrap-memory")},
              seed);
          }};
}

} // namespace

registry with_store(registry known) {
  known.add(store_definition());
  return known;
}

} // namespace synod
