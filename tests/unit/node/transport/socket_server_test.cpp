#include "synod/actors/node/transport/socket_server.hpp"

#include "harness.hpp"

#include "synod/actors/node/transport/system_config.hpp"
#include "synod/actors/role/internal/error_text.hpp"

#include <doctest/doctest.h>
#include <spdlog/spdlog.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <future>
#include <utility>

namespace synod::socket_server_test {

using namespace synod::test;

namespace {

/// Limits the process to `count` further descriptors while this object exists.
class few_descriptors {
public:
  explicit few_descriptors(rlim_t count) {
    REQUIRE(::getrlimit(RLIMIT_NOFILE, &before_) == 0);
    auto lowest_free = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
    REQUIRE(lowest_free >= 0);
    ::close(lowest_free);
    rlimit few{static_cast<rlim_t>(lowest_free) + count, before_.rlim_max};
    REQUIRE(::setrlimit(RLIMIT_NOFILE, &few) == 0);
  }
  ~few_descriptors() { ::setrlimit(RLIMIT_NOFILE, &before_); }
  few_descriptors(const few_descriptors&) = delete;
  few_descriptors& operator=(const few_descriptors&) = delete;

private:
  rlimit before_{};
};

/// Records which actors run before the server's turn ends.
class order_of_turns : public socket_events {
public:
  bool on_connect(uint64_t, std::string, std::string, std::string&) override { return false; }
  void on_bytes(uint64_t, std::string_view) override {}
  void on_end(uint64_t) override {}
  void on_sent(uint64_t) override {}
  void on_close(uint64_t) override {}
  void on_turn_end() override {
    if (!std::exchange(ended_, true) && !order_.empty())
      result_.set_value(order_);
  }

  /// Records that an actor runs. The first actor requests the end of the turn.
  void on_actor(int which, sockets& at) {
    if (order_.empty()) {
      ended_ = false;
      at.end_turn_soon();
    }
    order_.push_back(which);
  }
  auto result() { return result_.get_future(); }

private:
  bool ended_ = true;
  std::vector<int> order_;
  std::promise<std::vector<int>> result_;
};

} // namespace

TEST_CASE("end_turn_soon ends the turn after all ready actors have run") {
  order_of_turns seen; // Must outlive the system, whose loop calls it.
  system_config settings;
  caf::actor_system system{settings};
  auto subject = socket_server::make(system, spdlog::default_logger());
  REQUIRE_FALSE(subject->listen("127.0.0.1", 0));
  subject->events(&seen);
  subject->start();
  auto last = system.spawn([&](caf::event_based_actor*) -> caf::behavior { return {[&](int) { seen.on_actor(2, *subject); }}; });
  auto first = system.spawn([&](caf::event_based_actor* self) -> caf::behavior {
    return {[&, self](int number) {
      seen.on_actor(1, *subject);
      self->send(last, number);
    }};
  });
  caf::anon_send(first, 0);
  auto order = seen.result();
  REQUIRE(order.wait_for(std::chrono::seconds{30}) == std::future_status::ready);
  CHECK(order.get() == std::vector{1, 2});
  for (auto& each : {first, last})
    caf::anon_send_exit(each, caf::exit_reason::user_shutdown);
}

TEST_CASE("listen returns an error if the process has no free descriptor") {
  actor_world in;
  bool listened = false;
  for (rlim_t count = 0; count < 20 && !listened; ++count) {
    few_descriptors here{count};
    auto subject = socket_server::make(in.system, spdlog::default_logger());
    auto problem = subject->listen("127.0.0.1", 0);
    listened = !problem;
    CHECK(text_of(problem) == (listened ? "no error" : "cannot listen at 127.0.0.1:0: Too many open files"));
    CHECK((listened || count < 10));
  }
  CHECK(listened);
}

} // namespace synod::socket_server_test
