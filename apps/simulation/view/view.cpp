#include "synod/apps/simulation/view/view.hpp"

#include "synod/actors/http/monitor_actor.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/transport/socket_server.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/logging/logging.hpp"
#include "synod/apps/simulation/view/requested_run.hpp"
#include "synod/apps/web_ui/static_source.hpp"
#include "synod/apps/web_ui/status_json.hpp"

#include <signal.h>
#include <unistd.h>

#include <condition_variable>
#include <iostream>
#include <list>
#include <mutex>

namespace synod::simulation {

namespace {

/// Replays the run that a request names, from its start. So an address describes a branch completely, and viewers share no state.
/// A request gets the status 202 until its run is complete.
///
/// Bounds: `max_runs` wait, run or are kept. A new run replaces the oldest one that is not running.
class simulation_source : public static_source {
public:
  static constexpr size_t max_runs = 4;

  simulation_source(run_options first, const registry& known, std::span<const scenario> stories)
    : first_{std::move(first)}, known_{known}, stories_{stories} {}

  std::string about() const override {
    std::string stories, mutants;
    for (auto& story : stories_)
      stories += fmt::format("{}[{},{}]", stories.empty() ? "" : ",", quoted_json(story.name), quoted_json(story.claim));
    for (auto& mutant : mutant_roles())
      mutants += fmt::format(R"({}["{}","{}","{}"])", mutants.empty() ? "" : ",", mutant.name, mutant.bug, mutant.scenario);
    return fmt::format(R"({{"kind":"simulator","first":{},"scenarios":[{}],"mutants":[{}]}})", parameters_json(first_), stories,
                       mutants);
  }

  void serve(const context&, const http::request& received, const responder& respond) override {
    if (received.path != "/data/run" || received.method != "POST")
      return respond(http::plain_response(404, "not found"));
    auto wanted = parse_run(received.parameters, first_, stories_);
    if (!wanted)
      return respond(http::plain_response(400, text_of(wanted.error())));
    std::unique_lock guard{mutex_};
    auto found = std::find_if(runs_.begin(), runs_.end(), [&](auto& known) { return known.parameters == received.parameters; });
    auto result = found != runs_.end() ? found->result : std::nullopt;
    if (found == runs_.end()) {
      if (runs_.size() == max_runs)
        runs_.erase(std::find_if(runs_.begin(), runs_.end(), [](auto& known) { return !known.is_running; }));
      runs_.push_back({received.parameters, std::move(*wanted)});
      changed_.notify_one();
    }
    guard.unlock();
    respond(result.value_or(http::plain_response(202, "the run is being simulated")));
  }

  /// Simulates the requested runs in the calling thread.
  [[noreturn]] void simulate() {
    for (std::unique_lock guard{mutex_};;) {
      auto next = runs_.end();
      changed_.wait(guard, [&] {
        return (next = std::find_if(runs_.begin(), runs_.end(), [](auto& known) { return !known.result; })) != runs_.end();
      });
      next->is_running = true;
      guard.unlock();
      auto result = http::json_response(record_run(next->wanted, known_));
      guard.lock();
      next->is_running = false;
      next->result = std::move(result);
    }
  }

private:
  struct known_run {
    std::map<std::string, std::string> parameters;
    requested_run wanted;
    bool is_running = false;
    std::optional<http::response> result{};
  };

  const run_options first_;
  const registry& known_;
  const std::span<const scenario> stories_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::list<known_run> runs_;
};

} // namespace

int serve_view(const run_options& first, const registry& known, std::span<const scenario> stories, uint16_t port) {
  constexpr uint64_t open_files = 512;
  constexpr size_t max_viewers = 16; // connections; each may hold a copy of a recording
  ::signal(SIGPIPE, SIG_IGN);
  for (auto stop : {SIGINT, SIGTERM})
    ::signal(stop, [](int) { ::_exit(exit_status::clean); }); // A simulation has nothing to save.
  system_config settings;
  caf::actor_system system{settings};
  auto log = make_logger(first.program, "warn", false);
  auto clients = socket_server::make(system, log, {}, open_files, max_viewers, socket_server::port_kind::http);
  if (auto problem = clients->listen("127.0.0.1", port))
    return synod::failure(text_of(problem) + "; choose another port with --http-port");
  auto source = std::make_shared<simulation_source>(first, known, stories);
  auto monitor = system.spawn<http::monitor_actor>(
    clients, http::monitor_actor::options{.cluster = first.program,
                                          .nodes = {},
                                          .max_logins = max_viewers,
                                          .users = [] { return nullptr; },
                                          .log = log,
                                          .fatal = [](const std::string& why) { ::_exit(synod::failure(why)); },
                                          .web_ui = source,
                                          .trusted = http::trusted_clients::loopback});
  clients->start();
  std::cout << "Open http://" << to_string(clients->bound()) << " in a browser. Ctrl-C stops the simulator." << std::endl;
  source->simulate();
}

} // namespace synod::simulation
