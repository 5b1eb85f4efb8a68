#include "synod/apps/store/import/source_follower.hpp"

#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/store/import/server_info.hpp"
#include "synod/apps/store/import/write_pause.hpp"

#include <spdlog/fmt/fmt.h>

#include <thread>

namespace synod::ctl {

namespace {

constexpr std::chrono::milliseconds min_round_interval{100};
constexpr std::chrono::seconds round_report_interval{5};

double seconds_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::duration<double>{std::chrono::steady_clock::now() - start}.count();
}

/// The first large key may appear in the last round.
void require_rights_for_large_keys(redis_client& source) {
  source.require({"WATCH", "__synod_import__:"});
  source.require({"MULTI"});
  source.require({"EXEC"});
}

} // namespace

source_follower::source_follower(redis_client& source, redis_client& target, import_report& report, settings options)
  : source_{source},
    target_{target},
    report_{report},
    settings_{std::move(options)},
    monitor_{source, settings_.database},
    tracker_{connect("the subscription to changes")},
    copier_{source, target, report, key_copier::mode::mirror},
    copy_{source, target, copier_, tracker_, monitor_, report} {
  write_pause::require_rights(source_);
  require_rights_for_large_keys(source_);
  if (monitor_.is_source(target_))
    throw import_failure{"the source and the target are the same server"};
  if (monitor_.has_replicas())
    print_warning(
      "the source has replicas: prevent a failover before the pause, because sentinels regard a paused master as down");
}

void source_follower::run() {
  input_.emplace();
  poll();
  set_background_work([this] { poll(); });
  try {
    prepare_target();
    copy_.copy_all();
    catch_up();
    copy_.verify_all();
    follow_until_request();
    copy_.copy_busy_keys();
    catch_up();
    pause_and_complete();
    set_background_work({});
  } catch (const import_failure&) {
    set_background_work({});
    if (may_be_paused_)
      lift_pause();
    input_.reset(); // A further signal terminates the cleanup, which may wait for Synod.
    copier_.clean_up();
    throw;
  }
}

std::unique_ptr<redis_client> source_follower::connect(const std::string& name) {
  auto connection = settings_.connect(name);
  if (!monitor_.is_source(*connection))
    throw import_failure{"the source has restarted, or its address leads to several servers"};
  return connection;
}

void source_follower::poll() {
  input_->poll();
  tracker_.poll();
}

void source_follower::prepare_target() {
  for (auto& entry : databases_in(target_.require({"INFO", "keyspace"}).text)) {
    copier_.delete_leftovers(entry.first);
    if (!monitor_.follows(entry.first) || target_.require({"DBSIZE"}).number() == 0)
      continue;
    if (!settings_.may_overwrite)
      throw import_failure{fmt::format("Synod has keys in database {}, so --follow needs --replace --extra-keys=delete; "
                                       "never use these after your applications have moved",
                                       entry.first)};
    copier_.check_extra_keys(entry.first, true);
    if (target_.require({"DBSIZE"}).number() > 0) // The source may delete these keys before the monitor sees their database.
      monitor_.add_database(entry.first);
  }
}

void source_follower::follow_until_request() {
  report_.announce(
    "the copy is verified and follows the source. Enter \"pause\" to pause the source's writes and copy the rest.");
  auto next_report = clock::now();
  while (!input_->has_requested_pause()) {
    auto start = clock::now();
    auto count = copy_.copy_changes();
    if (clock::now() >= next_report) {
      report_.announce(fmt::format("latest round: changed_keys={} seconds={:.2f}; left for the pause: busy_keys={} streams={}",
                                   count, seconds_since(start), copy_.busy_keys(), copy_.streams()));
      next_report = clock::now() + round_report_interval;
    }
    target_.require({"DBSIZE"}); // Without changes, the loss of Synod would first show during the pause.
    std::this_thread::sleep_until(start + min_round_interval);
    poll();
  }
}

/// Runs rounds until they stop shrinking.
void source_follower::catch_up() {
  report_.announce("copying the keys that have changed");
  for (auto previous = SIZE_MAX, count = copy_.copy_changes(); count > 0 && count < previous; count = copy_.copy_changes())
    previous = count;
}

void source_follower::pause_and_complete() {
  auto connection = connect("the source");
  report_.announce("pausing the source's writes");
  auto start = clock::now();
  may_be_paused_ = true;
  write_pause pause{source_, std::move(connection), settings_.max_last_round};
  copy_.complete();
  pause.extend(final_pause);
  monitor_.check();
  poll();
  report_.announce(fmt::format("the copy is complete after a pause of {:.2f} s. The source stays paused.\n"
                               "  1. Stop Redis now. Its blocked clients then get an error, and can repeat their writes.\n"
                               "  2. Give your applications the address of Synod.\n"
                               "To stay with Redis instead, send CLIENT UNPAUSE to it.",
                               seconds_since(start)));
}

void source_follower::lift_pause() {
  try {
    write_pause::lift(*connect("the source")); // The failure may have broken the other connections.
    report_.announce("the pause is lifted; keep your applications on Redis");
  } catch (const import_failure& failure) {
    print_warning(fmt::format("cannot lift the pause: {}; send CLIENT UNPAUSE to the source", without_controls(failure.what())));
  }
}

void source_follower::set_background_work(const std::function<void()>& work) {
  source_.set_background_work(work);
  target_.set_background_work(work);
}

} // namespace synod::ctl
