// A counter, and real nodes for it in the test's process.
#pragma once

#include "temporary_directory.hpp"

#include "synod/actors/transport/tcp.hpp"
#include "synod/synod.hpp"

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include <unistd.h>

#include <fstream>
#include <future>
#include <thread>

namespace synod::embedding_test {

using namespace std::chrono_literals;

struct add {
  int64_t amount;
};
struct value {};
struct changed {
  int64_t total;
};

struct counter {
  int64_t total = 0;

  int64_t apply(const add& x, step& at) {
    if (x.amount < 0)
      throw command_error{"negative"};
    at.emit(changed{total += x.amount});
    return total;
  }
  int64_t query(const value&) const { return total; }
};

inline const auto counting = machine<counter>("counter").command<add>("add").command<value>("value").notification<changed>();

/// Only a failing test waits this long.
constexpr auto patience = 60s;

/// Returns the result of a future of the standard library, and fails if it never comes.
template <class Result>
Result awaited(std::promise<Result>& promise) {
  auto result = promise.get_future();
  if (result.wait_for(patience) != std::future_status::ready)
    throw std::runtime_error{"the awaited event has not happened"};
  return result.get();
}

/// Polls, because a node has no event for a change of its status.
inline node_status status_when(const basic_member& asked, const std::function<bool(const node_status&)>& holds) {
  for (auto end = std::chrono::steady_clock::now() + patience;; std::this_thread::sleep_for(20ms)) {
    if (auto status = asked.status(); holds(status))
      return status;
    if (std::chrono::steady_clock::now() >= end)
      throw std::runtime_error{"the awaited status has not appeared: " + asked.status().why_not_ready};
  }
}

/// Collects log lines from all threads.
class awaited_log : public spdlog::sinks::base_sink<std::mutex> {
public:
  bool awaits(const std::string& part) {
    std::unique_lock guard{mutex_};
    return added_.wait_for(guard, patience, [&] { return text_.find(part) != text_.npos; });
  }
  bool has(const std::string& part) {
    std::lock_guard guard{mutex_};
    return text_.find(part) != text_.npos;
  }

private:
  void sink_it_(const spdlog::details::log_msg& line) override {
    text_.append(line.payload.begin(), line.payload.end()) += '\n';
    added_.notify_all();
  }
  void flush_() override {}

  std::condition_variable added_;
  std::string text_;
};

/// A cluster file with free ports.
struct cluster_on_ports {
  explicit cluster_on_ports(const std::string& names, const std::string& more_roles = "") {
    std::ofstream out{file};
    out << "cluster = \"test\"\nauto-bootstrap = true\n";
    std::vector<int> sockets;
    for (auto name : names) {
      auto free = listen_at({"127.0.0.1", 0}, 1).value();
      sockets.push_back(free.socket);
      ports.push_back(free.bound.port);
      out << "[[node]]\nname = \"" << name << "\"\naddress = \"127.0.0.1:" << free.bound.port
          << "\"\nroles = [\"replica\", \"leader\", \"acceptor\"" << more_roles << "]\n";
    }
    out << "[acceptor]\nsegment-size = \"64KiB\"\n";
    for (auto socket : sockets)
      ::close(socket);
  }

  node_options options(const std::string& name) const { return {{logger}, file, name, directory.path() / name}; }

  test::temporary_directory directory;
  std::filesystem::path file = directory.path() / "cluster.conf";
  std::vector<uint16_t> ports;
  std::shared_ptr<awaited_log> log = std::make_shared<awaited_log>();
  std::shared_ptr<spdlog::logger> logger = std::make_shared<spdlog::logger>("test", log);
};

} // namespace synod::embedding_test
