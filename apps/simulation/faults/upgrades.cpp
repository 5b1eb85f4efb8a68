#include "synod/apps/simulation/faults/upgrades.hpp"

namespace synod::simulation {

upgrades::upgrades(run_context& context, std::vector<simulated_host*> hosts, uint32_t client, installer install)
  : context_{context}, hosts_{std::move(hosts)}, client_{client}, install_{std::move(install)} {
  random_stream random{context.drawn.options.seed, "upgrades"};
  later_.snapshot_format = static_cast<uint32_t>(random.between(1, 2));
  completes_from_ = random.between(duration{0}, duration{context.drawn.options.virtual_time} * 2 / 3);
}

void upgrades::step(random_stream& random) {
  if (is_raised() && !may_rise_)
    return context_.checks->fail("version",
                                 "the version has risen although a replica had the earlier release, or without a command");
  if (!context_.checks->expected().version().is_set())
    return; // Upgraded nodes would start a new cluster at the later version.
  if (!context_.drawn.options.user_workload)
    send_order(random);
  if (raise_ && raise_->is_waiting())
    return;
  if (context_.time.now() < completes_from_)
    try_release(random);
  else
    complete_upgrade();
}

void upgrades::send_order(random_stream& random) {
  auto gateways = hosts_;
  std::erase_if(gateways, [](auto* host) { return !host->alive() || !host->has("gateway"); });
  if (!gateways.empty())
    context_.connections->connect(client_, gateways[random.below(gateways.size())]->index(), *this);
}

void upgrades::try_release(random_stream& random) {
  auto& chosen = *hosts_[random.below(hosts_.size())];
  // A membership change could remove the replica that prevents the version from rising.
  auto prevents_raise = chosen.has("replica") && !chosen.installed->is_later && !context_.drawn.has(fault::members);
  if (prevents_raise && random.below(4) == 0)
    raise_ = change_command::run(context_, "raise-version");
  else if (!context_.drawn.spares(chosen.index()))
    install_(chosen.index(), chosen.installed->is_later ? orders_release{} : later_);
}

/// Upgrades the next running host, or raises the version. Spared hosts never restart, so their runs keep the first version.
void upgrades::complete_upgrade() {
  for (auto* host : hosts_) {
    if (host->installed->is_later || context_.drawn.spares(host->index()))
      continue;
    auto restarts = host->runs();
    install_(host->index(), later_);
    if (restarts)
      return;
  }
  if (context_.checks->expected().uses_newest_version() || !context_.drawn.spared.empty())
    return;
  may_rise_ = true;
  raise_ = change_command::run(context_, "raise-version", nullptr, [this] {
    if (!is_raised())
      context_.checks->fail("version", "raise-version has succeeded, but the version has not risen");
  });
}

} // namespace synod::simulation
