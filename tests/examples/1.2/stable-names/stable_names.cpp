// Uses each name and member that has become stable with Synod 1.2. Every later 1.x must compile and link this source. Never edit
// it. The functions are not meant to run.
#include <synod/role.hpp>
#include <synod/simulation.hpp>
#include <synod/state_machine.hpp>
#include <synod/synod.hpp>

#include <concepts>
#include <coroutine>
#include <expected>
#include <format>

namespace stable_names {

using namespace std::chrono_literals;
using std::string, std::optional, std::vector, std::chrono::milliseconds, std::filesystem::path;

/// Compiles only if each value has the type `Expected`, apart from `const` and references.
template <class Expected, class... Values>
void is(const Values&...) {
  static_assert((std::same_as<Expected, Values> && ...));
}

// -- state machines --------------------------------------------------------------

struct add {
  int64_t amount;
};
struct withdraw {
  int64_t amount;
};
struct value {};
struct emptied {
  static constexpr auto notification_name = "cleared";
  int64_t before;
};
struct counter {
  int64_t total = 0;
  int64_t apply(const add& x, synod::step& at) {
    is<synod::key_group>(at.group);
    return total += x.amount;
  }
  std::expected<int64_t, string> apply(const withdraw& x) {
    if (x.amount > total)
      return std::unexpected{"too much"};
    return total -= x.amount;
  }
  int64_t query(const value&) const { return total; }

  optional<synod::step::time> next_deadline() const { return std::nullopt; }
  void on_deadline(synod::step& at) { at.emit(emptied{std::exchange(total, 0)}); }
  void on_outage(milliseconds, synod::step&) {}
};

synod::machine<counter> counting() {
  auto machine = synod::machine<counter>("counter").command<add>("add").command<withdraw>("withdraw").command<value>("value");
  return machine.notification<emptied>().deadlines(synod::since{2});
}

void use_class(const synod::machine_context& at, const synod::storage_failure& failure) {
  is<synod::key_group>(at.group);
  is<bool>(failure.is_unreadable);
}

// -- the cluster in code ---------------------------------------------------------

void use_cluster(synod::node_options& options, synod::connect_options& outside) {
  const synod::cluster_node listed{.name = "a", .address = "a.example:7301", .roles = {"acceptor"}, .listen = "0.0.0.0"};
  const synod::node_certificates files{.certificate = "a.crt", .key = "a.key", .authorities = "ca.crt"};
  const synod::cluster_options cluster{
    .name = "shop", .nodes = {listed}, .secrets = {"secret"}, .settings = "", .seeds = {"seeds.example:7301"}, .node_tls = files};
  options.cluster = cluster;
  is<string>(to_string(cluster));
  is<path>(outside.certificate, outside.key);
  is<synod::typed_client<counter>>(synod::connect(cluster, counting()), synod::connect(cluster, counting(), outside));
}

void use_status(const synod::node_status& status) {
  is<uint64_t>(status.slot);
  is<optional<milliseconds>>(status.lag);
  is<synod::node_status::joiner>(status.joiners.at(0));
  is<string>(status.joiners.at(0).name, status.problems.at(0).node, status.release);
  is<bool>(status.joiners.at(0).has_caught_up, status.version == status.newest_version, status.version.is_set(),
           status.newest_version.includes(status.version));
  is<synod::cluster_version>(status.version, status.newest_version);
  is<uint16_t>(status.version.rules, status.version.machine);
  is<string>(std::format("{} {} {}", status, synod::position{}, synod::ballot{}));
}

void use_node(const synod::basic_node& node) {
  is<string>(node.metrics(), node.lead(), node.step_down(), node.bootstrap(), node.add_node({"b", "b.example:7301"}));
  is<vector<synod::node_status::problem>>(node.cluster_problems());
  is<optional<string>>(node.why_not_stop());
  node.set_secrets({"newer", "older"});
  is<synod::future<void>>(node.async(&synod::basic_node::backup, "today.backup"));
  is<synod::future<string>>(node.async([](const synod::basic_node& own) { return own.lead(); }));

  const synod::comparison_report compared = node.compare_states();
  const synod::comparison_report::replica& replica = compared.replicas.at(0);
  is<uint64_t>(compared.slot_out);
  is<string>(replica.node, replica.digest, replica.format, compared.problems.at(0));
}

void use_report(const synod::restore_report& report) {
  is<string>(report.backup);
  is<path>(report.snapshot);
  is<uint64_t>(report.slot_out, report.accepted, report.end, report.performed, report.skipped, report.failed);
  is<vector<string>>(report.failed_commands, report.warnings, report.changed_results);
  is<bool>(report.has_majority);
  is<size_t>(synod::restore_report::max_listed);

  using enum synod::restore_gap::kind;
  const synod::restore_gap& gap = report.gaps.at(0);
  is<synod::restore_gap::kind>(gap.what, slots, opening, commands, damage, diverged);
  is<string>(gap.text, string{name_of(gap.what)});
  is<uint64_t>(gap.first, gap.last, gap.session);
}

void use_restore(const synod::registry& known, const synod::node_options& options) {
  const synod::restore_options how{.past_gaps = true, .fail_slots = {7}};
  try {
    use_report(synod::restore(counting(), options, {"today.backup"}));
    use_report(synod::restore(known, counting(), options, {"a", "b"}, how));
    use_report(synod::restore(known, options, {"a", "b"}, how));
  } catch (const synod::gap_error& gap) {
    is<bool>(static_cast<const synod::start_error&>(gap).is_bad_input());
    use_report(gap.report());
  }
}

// -- calls -----------------------------------------------------------------------

void use_local_reads(const synod::node<counter>& node, synod::local_cluster<counter>& cluster) {
  const synod::positioned<int64_t> written = node.client().write_with_position(add{1}).get();
  is<synod::future<synod::local_result<int64_t>>>(node.read_local(value{}), node.read_local(value{}, 1s),
                                                  node.read_local(value{}, written.position), cluster[0].read_local(value{}),
                                                  node.read_local(value{}, written.position, synod::call_options{}));
  auto found = node.read_local(value{}).get();
  is<int64_t>(found.value);
  is<synod::position>(found.position);
  is<milliseconds>(found.age);
}

struct task {
  struct promise_type {
    task get_return_object() { return {}; }
    std::suspend_never initial_suspend() { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() {}
  };
};

task use_coroutine(synod::future<int64_t> call) {
  auto post = [](auto resume) { resume(); };
  is<synod::awaitable<synod::future<int64_t>, decltype(post)>>(call.on(post));
  is<int64_t>(co_await call.on(post));
}

// -- groups ----------------------------------------------------------------------

void use_keys(const synod::key_group& group) {
  is<unsigned>(synod::hash_slot("key"), synod::group_of_key("key", 4), group.number, group.count);
  is<bool>(group.owns("key"));
}

void use_clients(const synod::group_clients<counter>& clients) {
  is<unsigned>(clients.size());
  is<synod::typed_client<counter>>(clients.of("key"), clients[0], clients.all().at(0));
}

void use_groups(synod::node_groups<counter>& node, std::stop_token) {
  use_clients(node.clients());
  is<synod::node<counter>>(node.group(0));
  is<vector<unsigned>>(node.hosted_groups());
  is<synod::node_status>(node.status());
  is<optional<string>>(node.why_not_stop());
  node.set_secrets({"secret"});
  node.stop();
  node.wait();
}

int start_groups(const synod::registry& known, const synod::node_options& options, int argc, char** argv) {
  is<optional<unsigned>>(options.group, synod::connect_options{}.group, synod::local_cluster_options{}.group);
  is<synod::node_groups<counter>>(synod::node_groups{counting(), options}, synod::node_groups{known, counting(), options});
  const synod::node_groups<> untyped{known, options};

  use_clients(synod::connect_groups("cluster.conf", counting(), synod::connect_options{}));
  is<synod::group_clients<>>(synod::connect_groups("cluster.conf"), untyped.clients());

  const synod::local_groups local{counting(), 4, 3}, with_roles{known, counting(), 4, 3, synod::local_cluster_options{}};
  is<unsigned>(local.size());
  is<synod::local_cluster<counter>>(with_roles[0]);
  use_clients(local.clients());
  use_clients(local.clients(1));

  const synod::node_function<counter> serve = use_groups;
  return argc > 1 ? synod::run_program(counting(), argc, argv, serve)
                  : synod::run_program(known, counting(), argc, argv, serve, synod::client_options{});
}

// -- watching Paxos, and taking part in it ---------------------------------------

void use_event(const synod::paxos_event& event) {
  using enum synod::paxos_event::kind;
  is<synod::paxos_event::kind>(event.what, scout_started, adopted, preempted, abandoned, commander_started, decided, promised,
                               voted, recovery_started, recovered);
  is<synod::node_id>(event.node);
  is<uint64_t>(event.number, event.slot, event.digest);
  is<synod::ballot>(event.under);
  is<std::chrono::system_clock::time_point>(event.time);
  is<string>(to_string(event), to_string(event.what));
}

class watcher : public synod::role<> {
  void on_start() override {
    use_keys(group());
    is<size_t>(max_waiting_events);
    observe({synod::paxos_event::decided}, use_event);
  }
};

void use_message(const synod::paxos_message& message) {
  using enum synod::paxos_message::kind;
  is<synod::paxos_message::kind>(message.what(), propose, p1a, p1b, p2a, p2b, decision);
  is<synod::node_id>(message.from(), message.to());
  is<synod::ballot>(message.under());
  is<vector<uint64_t>>(message.slots());
  is<size_t>(message.bytes(), synod::basic_interceptor::max_held_bytes, synod::basic_interceptor::max_held_messages);
  is<synod::decision>(message.value());
  is<string>(to_string(message), to_string(message.what()));
  is<synod::paxos_message>(synod::simulation::without_pvalues(message), synod::simulation::vote_for(message),
                           synod::simulation::with_ballot(message, synod::ballot{}));
}

class forwarder : public synod::interceptor<> {
  void on_send(synod::paxos_message message) override { pass_through(relays().at(0), message); }
  void on_receive(synod::paxos_message message) override { use_message(message); }
  void on_relay(synod::paxos_message message) override { pass(message); }
};

void use_roles(synod::registry& known) {
  known.add(synod::role_of<watcher>("watcher", "watches Paxos"));
  known.add(synod::role_of<forwarder>("forwarder", "takes part in Paxos"));
}

} // namespace stable_names

int main() {}
