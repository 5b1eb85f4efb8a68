// The library's typed client in a scenario.
#pragma once

#include "synod/apps/library/call_queue.hpp"
#include "synod/apps/library/typed_client.hpp"
#include "synod/apps/simulation/scenarios/scripted_cluster.hpp"

namespace synod::simulation {

/// A typed client on a host without a replica. Its first replica is that of node `first`.
template <class State>
class typed_caller {
public:
  using results = std::vector<future<int64_t>>;

  typed_caller(scripted_cluster& cluster, const machine<State>& described, scripted_cluster::node first,
               client_options options = {})
    : cluster_{cluster},
      queue_{std::make_shared<call_queue>(options, std::make_shared<spdlog::logger>("caller"))},
      client_{queue_, std::make_shared<const basic_machine>(described)} {
    at_home(
      [&] { actor_ = queue_->attach({environment_ptr{}, &home_.process_environment()}, *cluster.context.drawn.config, 0); });
    connect(first);
  }
  ~typed_caller() {
    at_home([&] { caf::anon_send_exit(actor_, caf::exit_reason::user_shutdown); });
    cluster_.context.time.settle({&strand_});
  }

  /// Passes the handles of the three replicas to the client. Call it again after they have restarted.
  void connect(scripted_cluster::node first) {
    using handles = std::vector<caf::strong_actor_ptr>;
    handles others;
    home_.ask_now(home_.roles().back().handle, caf::make_message(peers_atom_v),
                  [&](const caf::message& reply) { others = reply.get_as<handles>(0); });
    at_home([&] {
      for (node_id i = 0; i < 3; ++i)
        caf::anon_send(actor_, peer{i + 1, "replica", others.at((first + i) % 3)});
    });
  }

  template <class Command>
  results call(const Command& command, size_t count = 1, const call_options& options = {}) {
    results all;
    at_home([&] {
      while (all.size() < count)
        all.push_back(client_.call(command, options));
    });
    return all;
  }
  void call_words(std::vector<std::string> words) {
    at_home([&] { client_.call_words(std::move(words)); });
  }

  /// Checks that all calls end within `limit`, and that the last one has this result or kind of error.
  void expect(const results& calls, const std::string& expected, duration limit) {
    cluster_.wait_until("the calls end with " + expected, limit,
                        [&] { return calls.back().is_ready() && std::ranges::all_of(calls, &future<int64_t>::is_ready); });
    cluster_.check(outcome_of(calls.back()) == expected, "expected " + expected + ", found " + outcome_of(calls.back()));
  }

private:
  static std::string outcome_of(const future<int64_t>& call) {
    try {
      return std::to_string(call.get());
    } catch (const stale_token&) {
      return "stale_token";
    } catch (const command_error&) {
      return "command_error";
    } catch (const error& why) {
      return why.may_have_been_performed() ? "outcome_unknown" : "not_performed";
    }
  }
  void at_home(const std::function<void()>& action) { cluster_.context.time.as(strand_, action); }

  scripted_cluster& cluster_;
  simulated_host& home_ = cluster_.host(3);
  strand& strand_ = *home_.roles().front().on;
  std::shared_ptr<call_queue> queue_;
  typed_client<State> client_;
  caf::actor actor_;
};

} // namespace synod::simulation
