// Measures the calls of a typed client next to requests to the client actor, on three nodes in one process.
// Usage: calls-benchmark DIRECTORY [ROUNDS]     the directory must not exist, and is deleted at the end
//        calls-benchmark --batches              the load for tests/tools/instructions
#include "synod/actors/client/client.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/hosting/error_handlers.hpp"
#include "synod/apps/library/process/built_in.hpp"
#include "synod/synod.hpp"

#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <ctime>
#include <deque>
#include <future>
#include <iostream>

namespace {

using namespace std::chrono_literals;
using clock_type = std::chrono::steady_clock;

struct add {
  int64_t amount;
};

struct counter {
  int64_t total = 0;
  int64_t apply(const add& x) { return total += x.amount; }
};

/// A second of load, which one thread at a time may use.
struct load {
  size_t in_flight;
  clock_type::time_point end = clock_type::now() + 1s;
  std::vector<float> latencies_us{};
  std::promise<void> finished{};
  std::future<void> done = finished.get_future();

  /// Records a call. Returns whether another one should follow.
  bool complete(clock_type::time_point started) {
    auto now = clock_type::now();
    latencies_us.push_back(std::chrono::duration<float, std::micro>{now - started}.count());
    if (now < end)
      return true;
    if (--in_flight == 0) // The main thread may destroy this object before `set_value` returns.
      std::promise<void>{std::move(finished)}.set_value();
    return false;
  }
};

class requester : public caf::event_based_actor {
public:
  requester(caf::actor_config& config, const synod::role_context& context) : event_based_actor{config} {
    auto options = synod::client_options_of(context);
    options.session.max_in_flight = synod::client_options{}.max_in_flight;
    client_ = spawn<synod::client, caf::linked>(context.environment, options);
  }

  caf::behavior make_behavior() override {
    return {
      [this](const synod::peer& change) { send(client_, change); },
      [](synod::status_atom) { return synod::role_status("requester", synod::status_entries{}); },
      [this](uint64_t address) {
        auto* running = reinterpret_cast<load*>(address);
        for (auto left = running->in_flight; left > 0; --left)
          next(running);
      },
    };
  }
  void on_exit() override { client_ = nullptr; }

private:
  void next(load* running) {
    request(client_, caf::infinite, synod::perform_atom_v, synod::command({"add", "1"}))
      .then([this, running, started = clock_type::now()](const synod::message<synod::schema::Replies>&) {
        if (running->complete(started))
          next(running);
      });
  }

  synod::session_actor client_;
};

void call_with_callback(const synod::typed_client<counter>& client, load& running, std::mutex& mutex) {
  client.call(add{1}).then([&, started = clock_type::now()](const synod::future<int64_t>& result) {
    result.get();
    std::unique_lock guard{mutex}; // The first callbacks may run in the main thread.
    auto continues = running.complete(started);
    guard.unlock();
    if (continues)
      call_with_callback(client, running, mutex);
  });
}

void call_with_futures(const synod::typed_client<counter>& client, load& running) {
  std::deque<std::pair<clock_type::time_point, synod::future<int64_t>>> calls;
  while (calls.size() < running.in_flight)
    calls.emplace_back(clock_type::now(), client.call(add{1}));
  for (; !calls.empty(); calls.pop_front())
    if (calls.front().second.get(); running.complete(calls.front().first))
      calls.emplace_back(clock_type::now(), client.call(add{1}));
}

double quantile(auto values, double share) {
  auto wanted = values.begin() + static_cast<long>(share * static_cast<double>(values.size() - 1));
  std::nth_element(values.begin(), wanted, values.end());
  return *wanted;
}

void measure(const std::filesystem::path& directory, int rounds) {
  caf::actor_addr first_requester;
  auto known = synod::built_in();
  known.add(synod::role_definition{"requester", "", {}, [&](const synod::role_context& context) {
                                     auto spawned = synod::spawn_role<requester>(context, context);
                                     first_requester = first_requester ? first_requester : spawned->address();
                                     return spawned;
                                   }});
  synod::local_cluster cluster{known, synod::machine<counter>("counter").command<add>("add"), 3, {{}, directory, {"requester"}}};
  auto client = cluster[0].client();
  client.call(add{0}).get();
  std::mutex mutex;
  const std::pair<const char*, std::function<void(load&)>> ways[] = {
    {"client actor",
     [&](load& x) { caf::anon_send(caf::actor_cast<caf::actor>(first_requester), reinterpret_cast<uint64_t>(&x)); }},
    {"callbacks",
     [&](load& x) {
       for (auto left = x.in_flight; left > 0; --left)
         call_with_callback(client, x, mutex);
     }},
    {"futures", [&](load& x) { call_with_futures(client, x); }}};
  fmt::print("| in flight | way | calls/s | ratio | median µs | p99 µs | CPU µs per call |\n|---|---|---|---|---|---|---|\n");
  for (size_t in_flight : {1, 64, 1000}) {
    std::vector<double> rates[3], ratios[3], medians[3], tails[3], costs[3];
    for (int round = 0; round < rounds; ++round)
      for (size_t i = 0; i < 3; ++i) {
        load running{in_flight};
        auto start = clock_type::now();
        auto cpu = std::clock();
        ways[i].second(running);
        running.done.get();
        std::lock_guard guard{mutex};
        auto calls = static_cast<double>(running.latencies_us.size());
        costs[i].push_back(static_cast<double>(std::clock() - cpu) / calls);
        rates[i].push_back(calls / std::chrono::duration<double>{clock_type::now() - start}.count());
        ratios[i].push_back(rates[i].back() / rates[0].back());
        medians[i].push_back(quantile(running.latencies_us, 0.5));
        tails[i].push_back(quantile(running.latencies_us, 0.99));
      }
    for (size_t i = 0; i < 3; ++i)
      fmt::print("| {} | {} | {:.0f} | {:.2f} | {:.0f} | {:.0f} | {:.1f} |\n", in_flight, ways[i].first, quantile(rates[i], 0.5),
                 quantile(ratios[i], 0.5), quantile(medians[i], 0.5), quantile(tails[i], 0.5), quantile(costs[i], 0.5));
  }
}

/// Adds 1 until the total is `goal`. Callbacks make the calls in the loop's thread, so the size of a batch does not depend on
/// timing.
void call_in_batches(const synod::typed_client<counter>& client, int64_t total, int64_t goal, std::promise<bool>& finished) {
  constexpr int batch_size = 64;
  for (int i = 1; i <= batch_size; ++i)
    client.call(add{1}).then([&, goal, expected = total + i, is_last = i == batch_size](const synod::future<int64_t>& result) {
      if (result.get() != expected || expected == goal)
        finished.set_value(result.get() == expected);
      else if (is_last)
        call_in_batches(client, expected, goal, finished);
    });
}

/// Reads numbers of calls, which are multiples of 64, from standard input. Makes the calls on one node, and prints the verdict.
void run_batches() {
  std::deque<std::promise<bool>> rounds;
  synod::local_cluster cluster{synod::machine<counter>("counter").command<add>("add"), 1};
  auto client = cluster[0].client();
  for (int64_t total = 0, calls = 0; std::cin >> calls; total += calls) {
    auto finished = rounds.emplace_back().get_future();
    call_in_batches(client, total, total + calls, rounds.back());
    std::cout << (finished.get() ? "ok" : "wrong result") << std::endl;
  }
}

} // namespace

int main(int argc, char** argv) {
  if (argc == 2 && std::string_view{argv[1]} == "--batches") {
    run_batches();
    return 0;
  }
  if (argc < 2 || argc > 3 || argv[1][0] == '-' || std::filesystem::exists(argv[1])) {
    fmt::print(stderr, "usage: calls-benchmark NEW-DIRECTORY [ROUNDS] | --batches\n");
    return 2;
  }
  measure(argv[1], argc > 2 ? std::max(1, std::atoi(argv[2])) : 5);
  std::filesystem::remove_all(argv[1]);
}
