#include "synod/apps/simulation/workloads/local_readers.hpp"

#include "synod/apps/library/replies.hpp"
#include "synod/apps/simulation/checks/history.hpp"
#include "synod/messages/reserved_commands.hpp"

namespace synod::simulation {

local_readers::local_readers(run_context& context, std::vector<std::string> read) : context_{context}, read_{std::move(read)} {
  context.spawn_client = [this](simulated_host& host, const environment_ptr& environment) {
    auto& queue = readers_[host.index()].queue;
    queue = std::make_shared<call_queue>(client_options{.max_calls = 8}, std::make_shared<spdlog::logger>("local reader"));
    return queue->attach_local(environment, *context_.drawn.config, host.id());
  };
  context.checks->expected().on_slot = [this] { record_state(); };
  record_state();
  read_everywhere();
}

local_readers::~local_readers() {
  context_.spawn_client = nullptr;
  context_.checks->expected().on_slot = nullptr;
}

void local_readers::record_state() {
  auto& expected = context_.checks->expected();
  auto& state = history_[expected.slot_out()];
  state.reply = context_.drawn.options.user_workload ? "" : expected.reply_to(read_);
  for (auto* host : context_.hosts)
    state.since.push_back(host->clocks.boot_clock());
}

void local_readers::read_everywhere() {
  for (auto& [index, known] : readers_)
    if (auto& host = *context_.hosts[index]; host.has_roles() && !host.is_paused() && !host.runs_copy)
      context_.time.as(*host.roles().front().on, [&] { read_at(host); });
  context_.time.after(random_.around(std::chrono::milliseconds{40}), [this, exists = std::weak_ptr{lifetime_}] {
    if (!exists.expired())
      read_everywhere();
  });
}

void local_readers::read_at(simulated_host& host) {
  auto& own = readers_[host.index()];
  auto words = read_;
  words.emplace(words.begin(), reserved::at);
  future<reply_value> call{own.queue->submit({call_request::kind::read, std::move(words)}), unless_error};
  call.then([this, &host, &own, earlier = own.slot_out, exists = std::weak_ptr{lifetime_}](const future<reply_value>& done) {
    if (exists.expired() || !host.alive())
      return;
    try {
      check(host, done.get(), earlier);
    } catch (const error& why) {
      own.latest = {std::nullopt, why.what()};
    }
  });
}

void local_readers::check(const simulated_host& host, const reply_value& result, slot_number earlier_slot_out) {
  auto& parts = unless_error(result.elements.at(0)).elements;
  auto slot_out = parse_position(parts.at(0).text).value().slot;
  std::chrono::milliseconds age{result.elements.at(1).integer};
  builder<schema::Reply> value;
  write_reply(parts.at(1), reply{*value}, context_.checks->expected().version().rules);
  auto& own = readers_[host.index()];
  own.latest = {age, reply_text(value->asReader())};
  own.slot_out = std::max(own.slot_out, slot_out);
  auto fail = [&](const std::string& fact) {
    context_.checks->fail("local reads", fmt::format("node {} reads the state before slot {} with an age of {} ms, but {}",
                                                     host.name(), slot_out, age.count(), fact));
  };
  auto state = history_.find(slot_out), next = history_.find(slot_out + 1);
  if (slot_out < earlier_slot_out)
    fail(fmt::format("an earlier read had the state before slot {}", earlier_slot_out));
  else if (state == history_.end())
    fail("not all earlier slots are chosen");
  else if (!context_.drawn.options.user_workload && own.latest.text != state->second.reply)
    fail(fmt::format("gets {} instead of {}", own.latest.text, state->second.reply));
  else if (auto since = next == history_.end() ? duration{0} : host.clocks.boot_clock() - next->second.since[host.index()];
           since > age)
    fail(fmt::format("that slot was chosen {} µs ago", since / std::chrono::microseconds{1}));
}

} // namespace synod::simulation
