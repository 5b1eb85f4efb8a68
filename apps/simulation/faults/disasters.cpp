#include "synod/apps/simulation/faults/disasters.hpp"

#include "synod/apps/simulation/checks/run_result.hpp"

namespace synod::simulation {

void disasters::start() {
  auto& drawn = world_.drawn;
  auto moment = [&] { return random_.between(duration{0}, duration{drawn.options.virtual_time}); };
  if (drawn.has(fault::lost_majority)) {
    look_for_hidden_slots();
    world_.time.at(moment(), [this, &to = survivors_.emplace_back()] {
      auto& hosts = world_.hosts;
      auto acceptors = 1 + random_.below(world_.checks->expected().latest().acceptors().size() / 2);
      for (size_t j = 0, first = random_.below(hosts.size()); j < hosts.size(); ++j)
        if (auto& host = *hosts[(first + j) % hosts.size()]; host.has("acceptor") ? acceptors > 0 : random_.below(2) == 0) {
          acceptors -= host.has("acceptor");
          copy(host, to);
        }
    });
  }
  if (!drawn.has(fault::volume_snapshots))
    return;
  auto first = moment();
  auto& to = survivors_.emplace_back();
  for (auto& host : world_.hosts)
    world_.time.at(first + random_.around(std::chrono::seconds{2}), [this, &host, &to] { copy(*host, to); });
}

/// Hidden slots are rare, and snapshots soon cover them. An acceptor that has one therefore becomes the only survivor.
void disasters::look_for_hidden_slots() {
  constexpr size_t max_disasters = 6;
  if (world_.time.now() > world_.drawn.options.virtual_time || survivors_.size() >= max_disasters)
    return;
  for (auto& host : world_.hosts)
    if (auto slot = world_.checks->last_hidden_slot(host->index()); slot > last_hidden_slot_) {
      last_hidden_slot_ = slot;
      world_.time.after(random_.around(std::chrono::milliseconds{500}),
                        [this, &host, &to = survivors_.emplace_back()] { copy(*host, to); });
    }
  world_.time.after(std::chrono::milliseconds{250}, [this] { look_for_hidden_slots(); });
}

void disasters::copy(simulated_host& host, std::vector<simulated_disk::image>& to) {
  auto files = host.disk().copy();
  std::erase_if(files, [](auto& file) { return file.first.starts_with("/data/previous/"); }); // The checks expect one log.
  if (host.is_impostor() || !files.contains(std::string{simulated_host::directory} + "/" + data_directory::identity_file))
    return;
  world_.tracer.record(world_.time.now(), "the disk of {} IS COPIED for a restore", host.name());
  to.push_back(std::move(files));
}

void disasters::restore_all(const acknowledged_writes& acknowledged) {
  for (auto& survivors : survivors_)
    if (!survivors.empty() && !world_.checks->broken())
      restore(std::exchange(survivors, {}), acknowledged);
}

void disasters::restore(std::vector<simulated_disk::image> survivors, const acknowledged_writes& acknowledged) {
  restore_checks checks{world_.context, acknowledged};
  for (auto& files : survivors)
    checks.add_survivor(files, random_.below(4) == 0 ? &random_ : nullptr);
  simulated_restore restored{world_.context, survivors, true, false};
  if (!checks.check_report(restored))
    return;
  auto& host = *world_.clones.front();
  auto applied = std::make_shared<applied_commands>();
  host.observer = applied;
  restored.start_on(host);
  // Progress extends the limit, because a replica with a WINDOW of one slot learns slowly.
  auto is_done = [&, &report = restored.report] { // The new log may have further slots, for commands that had to move.
    return host.inspect().slot_out() >= report.end && host.inspect().commands_performed() >= report.performed + report.failed;
  };
  for (auto before = host.inspect().slot_out(); !world_.run_until(world_.time.now() + liveness_limit, is_done);)
    if (std::exchange(before, host.inspect().slot_out()) == host.inspect().slot_out())
      world_.checks->fail("restore",
                          fmt::format("the restored node stops at slot {} of {}", before.value_or(0), restored.report.end));
  checks.check_commands(restored.report, *applied, host.inspect().commands_performed());
  host.stop(simulated_host::stop_mode::quiet);
}

} // namespace synod::simulation
