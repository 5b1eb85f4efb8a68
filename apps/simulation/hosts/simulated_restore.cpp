#include "synod/apps/simulation/hosts/simulated_restore.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/errors.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"

#include <algorithm>

namespace synod::simulation {

simulated_restore::simulated_restore(const run_context& context, std::span<const simulated_disk::image> survivors, bool past_gaps,
                                     bool has_gateway) {
  auto file = *context.drawn.config;
  file.nodes = {{"restored", 1000, {"127.0.0.9", 7000}, {}, {"replica", "leader", "acceptor"}}};
  if (has_gateway) {
    file.nodes.front().roles.push_back("gateway");
    file.nodes.front().ports.push_back({"resp", "gateway", {"127.0.0.9", 6000}});
  }
  file_ = std::make_shared<const cluster>(std::move(file));
  survivor_options options{{past_gaps}, {}};
  simulated_disk::image all;
  for (auto& files : survivors) {
    auto mount = fmt::format("/{}", options.directories.size());
    options.directories.push_back(mount + simulated_host::directory);
    for (auto& [path, bytes] : files)
      all[mount + path] = bytes;
  }
  simulated_disk disk{context.drawn.options.seed, 0};
  disk.put_back(all);
  random_stream random{context.drawn.options.seed, "restore"};
  auto files = disk.plug();
  registry known;
  for (auto& [name, role] : context.known.roles())
    known.add(role);
  if (context.drawn.first_release)
    release_ = {.is_later = true};
  // The state machine of the releases is unknown to synod-ctl, like that of a user. Only a database needs its own program.
  if (auto machine = *context.known.machine(file_->state_machine); !release_ || context.checks->expected().traits().storage) {
    machine.make = [make = machine.make, &files](auto& values, uint64_t seed) {
      return simulated_database::on({*files}, make(values, seed));
    };
    known.add(machine);
  }
  try {
    restore_survivors({known, *files, [&] { return random.next(); }}, *file_, options, simulated_host::directory,
                      [this](auto& reported) { report = reported; });
  } catch (const start_error& why) {
    refusal = why.what();
  }
  disk.cut_power(); // The new directory must be durable.
  created = disk.copy();
  for (auto& [path, bytes] : all)
    if (auto left = created.extract(path); !left || left.mapped() != bytes)
      context.checks->fail("restore", "the restore has changed " + path);
  auto& tracer = context.tracer;
  for (auto& gap : report.gaps)
    tracer.record(context.time.now(), "restore: GAP: {}", gap.text);
  tracer.record(context.time.now(), "RESTORE from {} directories: slots {} to {}, {} commands are performed and {} skipped; {}",
                survivors.size(), report.slot_out, report.end - 1, report.performed, report.skipped, refusal.value_or("done"));
}

void simulated_restore::start_on(simulated_host& host) const {
  host.is_hidden = false;
  host.installed = release_;
  host.disk().put_back(created);
  host.assign(file_, file_->nodes.front().name);
  host.start();
}

bool simulated_restore::has_gap(restore_gap::kind what) const {
  return std::any_of(report.gaps.begin(), report.gaps.end(), [what](auto& gap) { return gap.what == what; });
}

bool damage_log(simulated_disk::image& files, std::string_view text) {
  auto wanted = std::as_bytes(std::span{text});
  for (auto& [path, bytes] : files)
    if (auto found = std::search(bytes.begin(), bytes.end(), wanted.begin(), wanted.end());
        path.ends_with(".log") && found != bytes.end()) {
      *found ^= std::byte{1};
      return true;
    }
  return false;
}

} // namespace synod::simulation
