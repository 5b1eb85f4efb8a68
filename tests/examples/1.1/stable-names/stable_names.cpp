// Uses each stable name and member that Synod 1.1 has added to the API reference. Every later 1.x must compile and link this
// source. Never edit it. The functions are not meant to run.
//
// The source spells no provisional or unlisted type of Synod, and omits the members that need one.
#include <synod/role.hpp>
#include <synod/sqlite.hpp>
#include <synod/state_machine.hpp>
#include <synod/synod.hpp>

#include <spdlog/logger.h>

#include <concepts>
#include <variant>

namespace stable_names {

struct report {
  synod::ballot under;
  std::optional<int64_t> count;
  std::variant<int64_t, std::string> detail;
};
auto inspect(auto& visit, report& x) {
  return visit(x.under, x.count, x.detail);
}

} // namespace stable_names

CAF_BEGIN_TYPE_ID_BLOCK(stable_names, first_custom_type_id)
CAF_ADD_TYPE_ID(stable_names, (stable_names::report))
CAF_END_TYPE_ID_BLOCK(stable_names)

namespace stable_names {

using namespace std::chrono_literals;
using std::string, std::optional, std::chrono::milliseconds;

/// Compiles only if each value has the type `Expected`, apart from `const` and references.
template <class Expected, class... Values>
void is(const Values&...) {
  static_assert((std::same_as<Expected, Values> && ...));
}

// -- state machines, nodes and clients -------------------------------------------

struct add {
  int64_t amount;
};
struct counter {
  int64_t total = 0;
  int64_t apply(const add& x, synod::step& at) {
    is<uint16_t>(at.rules);
    return total += x.amount;
  }
};

void use_leader(const optional<synod::leader_info>& leader) {
  is<string>(leader->name, to_string(leader->under));
  is<synod::node_id>(leader->id, leader->under.leader);
  is<synod::ballot>(leader->under);
  is<uint64_t>(leader->under.round);
  is<uint32_t>(leader->under.incarnation);
  is<bool>(*leader == synod::leader_info{}, leader->under < synod::ballot{1, 2, 3}, leader->under == synod::ballot{});
}

void use_options(synod::node_options& node, synod::local_cluster_options& local) {
  node.on_leader = use_leader;
  is<bool>(node.handles_crashes, local.handles_crashes);
}

void use_errors(synod::transaction_lost& lost) {
  const synod::error& failure = synod::command_interrupted{"text"};
  is<bool>(failure.may_have_been_performed());
  lost.explain = [] { return std::exception_ptr{}; };
}

int use_programs(const synod::registry& known, int argc, char** argv) {
  auto machine = synod::machine<counter>("counter").command<add>("add");
  is<synod::registry>(synod::with_relay(), synod::with_relay(known));
  return argc > 1 ? synod::run_program(machine, argc, argv) : synod::run_program(known, machine, argc, argv);
}

// -- roles -----------------------------------------------------------------------

class watcher : public synod::role<caf::typed_actor<caf::reacts_to<report>>> {
public:
  using role::role;

  behavior_type make_behavior() override {
    watch_leader(use_leader);
    is<synod::node_id>(own_id());
    is<size_t>(synod::basic_stored::max_bytes, synod::basic_stored::max_callbacks);
    return {[this](const report& x) {
      is<string>(node_name(x.under.leader), ballot_name(x.under));
      log().info("{}", x.under);
      is<synod::ballot>(promised_.value());
      promised_.set(x.under, [] {});
      count_.set(count_.value() + 1);
    }};
  }

private:
  synod::stored<synod::ballot> promised_{*this, "promised"};
  synod::stored<int64_t> count_{*this, "count", 7};
};

void use_roles(synod::registry& known) {
  known.add(synod::role_of<watcher>("watcher", "watches the leader"));
}

// -- state machines as classes ---------------------------------------------------

struct keyed final : synod::machine_hashing {
  void use_hash_key(synod::hash_key key) override {
    is<uint64_t>(key.low, key.high);
    is<uint16_t>(synod::hash_key::first_rules);
    is<bool>(key.is_set(), key == synod::hash_key{});
  }
};

void use_class(synod::machine_traits& traits, const synod::machine_storage& storage, synod::machine_context& at, keyed& hashing) {
  traits.hashing = &hashing;
  is<unsigned>(traits.reader_threads);
  is<std::unique_ptr<synod::state_machine>>(storage.open_reader(1ms));
  is<uint16_t>(at.rules);
  at.has_failed_write = true;
}

// -- SQLite ----------------------------------------------------------------------

struct books : synod::sqlite::database {
  using database::database;
  void apply(const add&) { allow_time(10min); }
};

void use_sqlite(synod::sqlite::database_options& options) {
  is<milliseconds>(options.max_write_time);
  options.utc_offset = [](std::chrono::sys_seconds) { return 1h; };
  options.utc_offset_since = synod::since{2};
  auto machine = synod::machine<books>("books", options).command<add>("add");
  is<synod::machine<books>>(machine.parallel_queries(), machine.parallel_queries(4));
}

} // namespace stable_names

int main() {}
