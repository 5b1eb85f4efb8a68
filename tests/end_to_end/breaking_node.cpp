// Three counters with a command that stops their replica: "typed", "blocking" and "database".
// With HAS_OWN_HANDLER in the environment, the program handles SIGSEGV itself. CRASHES_IN names another function that crashes.
// Usage: breaking-node OPTION ...                    like synod-node
//        breaking-node ctl OPTION ...                like synod-ctl
//        breaking-node dev OPTION ...                like synod-dev
//        breaking-node call CLUSTER-FILE MACHINE HOW prints the outcome of the command, as the library's client sees it
//        breaking-node embedded DIRECTORY HOW        likewise, with a node that has its own `node_options`
//        breaking-node local HOW                     likewise, with a `local_cluster`
#include "synod/actors/role/machine/machine_wrapper.hpp"
#include "synod/actors/role/machine_definition.hpp"
#include "synod/apps/control/run_control.hpp"
#include "synod/apps/library/embedding/run.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/sqlite.hpp"
#include "synod/synod.hpp"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <iostream>
#include <thread>

namespace {

struct set_key {
  std::string key, value;
};
struct add {
  int64_t amount;
};
struct total {};
/// Adds a million first, which must never become visible unless the command returns.
struct break_replica {
  std::string how;
};
constexpr int64_t million = 1'000'000;

volatile bool is_endless = true;

[[gnu::noinline]] int recurse(const volatile char* outer) { // NOLINT(misc-no-recursion)
  volatile char frame[1000]{*outer};
  return is_endless ? recurse(frame) + frame[1] : 0;
}

/// Stops at 3 GiB, so that a failing test cannot exhaust the host.
void allocate() {
  std::vector<std::string> all;
  while (all.size() < 3072)
    all.emplace_back(1u << 20, 'x');
  std::this_thread::sleep_for(std::chrono::hours{1});
}

/// The pages of a file count as resident, but the kernel can drop them.
void read_mapped_file() {
  constexpr size_t bytes = 500u << 20;
  auto file = ::fileno(std::tmpfile());
  if (::ftruncate(file, bytes) != 0)
    std::abort();
  auto* content = static_cast<const volatile char*>(::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, file, 0));
  for (size_t i = 0; i < bytes; i += 4096)
    static_cast<void>(content[i]);
  std::this_thread::sleep_for(std::chrono::seconds{1});
}

void misbehave(const std::string& how) {
  if (std::getenv("IS_IMMUNE"))
    return;
  if (how == "segfault")
    std::raise(SIGSEGV);
  if (how == "abort")
    std::abort();
  if (how == "overflow")
    recurse("");
  if (how == "bad-alloc")
    throw std::bad_alloc{};
  if (how == "terminate")
    std::terminate();
  if (how == "allocate")
    allocate();
  if (how == "kill")
    std::raise(SIGKILL);
  if (how == "other-thread")
    std::thread{[] { std::abort(); }}.join();
  if (how == "map")
    read_mapped_file();
  if (how == "sleep") {
    std::cerr << "the command sleeps" << std::endl;
    std::this_thread::sleep_for(std::chrono::seconds{6});
    std::cerr << "the command has slept" << std::endl;
  }
  if (how == "fork") {
    auto child = ::fork();
    if (child == 0)
      std::abort();
    else
      ::waitpid(child, nullptr, 0);
  }
  while ((how == "spin" || how == "pause") && is_endless)
    if (how == "pause")
      synod::step::pause();
}

struct in_memory {
  int64_t sum = 0;

  void apply(const set_key&) {} // The tests wait for service with this command.
  int64_t apply(const add& x) { return sum += x.amount; }
  int64_t apply(const break_replica& x) {
    sum += million;
    misbehave(x.how);
    return sum;
  }
  int64_t query(const total&) const { return sum; }
};

struct on_disk : synod::sqlite::database {
  void apply(const set_key&) { execute("CREATE TABLE IF NOT EXISTS amounts(amount)"); }
  int64_t apply(const add& x) { return execute("INSERT INTO amounts VALUES(?)", x.amount), query({}); }
  int64_t apply(const break_replica& x) {
    apply(add{million});
    misbehave(x.how);
    return query({});
  }
  int64_t query(const total&) const { return *row<int64_t>("SELECT coalesce(sum(amount), 0) FROM amounts"); }
};

template <class State>
synod::machine<State> described(const std::string& name) {
  return synod::machine<State>(name)
    .template command<set_key>("set")
    .template command<add>("add")
    .template command<total>("total")
    .template command<break_replica>("break");
}

synod::machine<in_memory> counter(const std::string& name) {
  auto made = described<in_memory>(name);
  return name == "blocking" ? made.may_block() : made;
}

/// Crashes in the function that CRASHES_IN names.
struct crashing_wrapper : synod::machine_wrapper {
  using machine_wrapper::machine_wrapper;

  void begin_batch(context& at) override { crash_in("begin_batch"), machine_wrapper::begin_batch(at); }
  std::unique_ptr<synod::snapshot_source> begin_snapshot() override {
    return crash_in("snapshot"), machine_wrapper::begin_snapshot();
  }
  void restore(const chunk_reader& read, uint16_t version) override {
    crash_in("restore"), machine_wrapper::restore(read, version);
  }

  static void crash_in(std::string_view function) {
    if (function == std::getenv("CRASHES_IN"))
      std::raise(SIGSEGV);
  }
};

synod::state_machine_definition wrapped_on_request(synod::state_machine_definition defined) {
  if (std::getenv("CRASHES_IN"))
    defined.make = [make = defined.make](auto& options, uint64_t seed) {
      return std::make_unique<crashing_wrapper>(make(options, seed));
    };
  return defined;
}

int print_outcome(auto client, const std::string& how) try {
  std::cout << client.call(break_replica{how}, std::chrono::minutes{2}).get() << std::endl;
  return 0;
} catch (const synod::command_interrupted& why) {
  std::cout << "command_interrupted: " << why.what() << std::endl;
  return why.may_have_been_performed();
}

/// Exits without stopping the node, so that a clean stop writes no note.
[[noreturn]] void call_embedded(const std::filesystem::path& directory, const std::string& how) {
  synod::node_options options;
  options.name = "a";
  options.data_directory = directory / "data";
  options.config_file = directory / "cluster.conf";
  options.handles_crashes = true;
  options.on_fatal = [](const std::string& why) {
    std::cerr << why << std::endl;
    std::_Exit(3);
  };
  const synod::node node{counter("typed"), options};
  std::_Exit(print_outcome(node.client(), how));
}

} // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv, argv + argc);
  if (std::getenv("HAS_OWN_HANDLER"))
    std::signal(SIGSEGV, [](int) { std::_Exit(9); });
  auto mode = argc > 1 ? words[1] : "";
  if (mode == "call" && words.at(3) == "database")
    return print_outcome(synod::connect(words[2], described<on_disk>("database")), words.at(4));
  if (mode == "call")
    return print_outcome(synod::connect(words[2], counter(words[3])), words.at(4));
  if (mode == "local")
    return print_outcome(synod::local_cluster{counter("typed"), 3}[0].client(), words.at(2));
  if (mode == "embedded")
    call_embedded(words.at(2), words.at(3));
  auto known = synod::with_gateway();
  known.add(wrapped_on_request(counter("typed")));
  known.add(wrapped_on_request(counter("blocking")));
  known.add(described<on_disk>("database"));
  if (mode == "ctl")
    synod::run_control(known, argc - 1, argv + 1);
  return mode == "dev" ? synod::run_dev(known, argc - 1, argv + 1) : synod::run_node(known, argc, argv);
}
