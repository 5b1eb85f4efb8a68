// Measures blocking calls from the threads of one process, in a cluster of three processes on the loopback.
// Usage: threads-benchmark DIRECTORY [ROUNDS [KIND THREADS]]     the directory must not exist, and is deleted at the end
#include "synod/actors/transport/tcp.hpp"
#include "synod/synod.hpp"

#include <spdlog/fmt/fmt.h>

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <ctime>
#include <thread>

namespace {

using namespace std::chrono_literals;
using clock_type = std::chrono::steady_clock;

struct store {
  std::string text;
};
struct size {};

struct cell {
  std::string text;
  void apply(const store& x) { text = x.text; }
  uint64_t query(const size&) const { return text.size(); }
};

const auto machine = synod::machine<cell>("cell").command<store>("store").command<size>("size");

synod::cluster_options cluster_on_free_ports() {
  synod::cluster_options cluster{"benchmark", {}};
  std::vector<int> sockets;
  for (auto* name : {"a", "b", "c"}) {
    auto free = synod::listen_at({"127.0.0.1", 0}, 1).value();
    sockets.push_back(free.socket);
    cluster.nodes.push_back({name, fmt::format("127.0.0.1:{}", free.bound.port)});
  }
  std::ranges::for_each(sockets, ::close);
  return cluster;
}

synod::node_options options_of(const char* name, const synod::cluster_options& cluster, const std::filesystem::path& directory) {
  synod::node_options options;
  options.name = name;
  options.data_directory = directory / name;
  options.cluster = cluster;
  return options;
}

pid_t fork_node(const synod::node_options& options) {
  auto child = ::fork();
  if (child < 0)
    throw std::system_error{errno, std::generic_category(), "fork"};
  if (child > 0)
    return child;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  synod::node{machine, options}.wait();
  std::_Exit(0);
}

struct figures {
  std::vector<double> rates, costs_us;
};

void measure_once(size_t threads, const std::function<void()>& call, figures& into) {
  std::atomic<uint64_t> calls = 0;
  auto start = clock_type::now();
  auto cpu = std::clock();
  std::vector<std::jthread> callers;
  while (callers.size() < threads)
    callers.emplace_back([&] {
      uint64_t own = 0;
      for (; clock_type::now() < start + 1s; ++own)
        call();
      calls += own;
    });
  callers.clear();
  into.costs_us.push_back(static_cast<double>(std::clock() - cpu) / static_cast<double>(calls));
  into.rates.push_back(static_cast<double>(calls) / std::chrono::duration<double>{clock_type::now() - start}.count());
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

/// `only_kind` and `only_threads` may be empty and 0.
void measure(const synod::node<cell>& node, int rounds, const std::string& only_kind, size_t only_threads) {
  auto client = node.client();
  const store written{std::string(256, 'x')};
  std::map<std::string, std::function<void()>> kinds{{"write", [&] { client.call(written).get(); }},
                                                     {"read", [&] { client.call(size{}).get(); }},
                                                     {"local-read", [&] { node.read_local(size{}).get(); }}};
  std::erase_if(kinds, [&](auto& kind) { return !only_kind.empty() && kind.first != only_kind; });
  fmt::print("| threads | kind | calls/s | CPU µs per call, in this process |\n|---|---|---|---|\n");
  for (auto threads : only_threads > 0 ? std::vector{only_threads} : std::vector<size_t>{1, 16, 64}) {
    std::map<std::string, figures> all;
    for (int round = 0; round < rounds; ++round)
      for (auto& [kind, call] : kinds)
        measure_once(threads, call, all[kind]);
    for (auto& [kind, found] : all)
      fmt::print("| {} | {} | {:.0f} | {:.1f} |\n", threads, kind, median(found.rates), median(found.costs_us));
  }
}

} // namespace

int main(int argc, char** argv) {
  if (argc < 2 || argc == 4 || argc > 5 || argv[1][0] == '-' || std::filesystem::exists(argv[1])) {
    fmt::print(stderr, "usage: threads-benchmark NEW-DIRECTORY [ROUNDS [write|read|local-read THREADS]]\n");
    return 2;
  }
  auto cluster = cluster_on_free_ports();
  const pid_t others[] = {fork_node(options_of("b", cluster, argv[1])), fork_node(options_of("c", cluster, argv[1]))};
  {
    synod::node node{machine, options_of("a", cluster, argv[1])};
    node.bootstrap();
    node.lead();
    measure(node, argc > 2 ? std::max(1, std::atoi(argv[2])) : 5, argc > 3 ? argv[3] : "",
            argc > 3 ? std::strtoul(argv[4], nullptr, 10) : 0);
  }
  for (auto other : others) {
    ::kill(other, SIGKILL);
    ::waitpid(other, nullptr, 0);
  }
  std::filesystem::remove_all(argv[1]);
}
