#include "synod/apps/simulation/hosts/simulated_host.hpp"

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/actors/node/actor/waiting_node.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/sockets.hpp"
#include "synod/actors/transport/actor_directory.hpp"
#include "synod/apps/simulation/hosts/simulated_database.hpp"
#include "synod/apps/simulation/hosts/simulated_transport.hpp"
#include "synod/apps/simulation/hosts/simulated_worker.hpp"
#include "synod/apps/simulation/world/client_endpoint.hpp"

#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

namespace synod::simulation {

namespace {

/// Copies the roles' log lines into the trace.
class trace_sink : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
public:
  trace_sink(const timeline& time, trace& tracer) : time_{time}, trace_{tracer} {}

protected:
  void sink_it_(const spdlog::details::log_msg& record) override {
    trace_.record(time_.now(), "{} logs: {}", std::string_view{record.logger_name.data(), record.logger_name.size()},
                  std::string_view{record.payload.data(), record.payload.size()});
  }
  void flush_() override {}

private:
  const timeline& time_;
  trace& trace_;
};

void send_request(timeline& time, strand& process, const caf::actor& to, caf::message request,
                  std::function<void(const caf::message&)> on_reply) {
  auto asker =
    make_client_endpoint(time, [on_reply = std::move(on_reply)](uint64_t, const caf::message& reply) { on_reply(reply); });
  time.as(process, [&] {
    to->enqueue(caf::actor_cast<caf::strong_actor_ptr>(asker), caf::make_message_id(), std::move(request), nullptr);
  });
}

} // namespace

simulated_host::simulated_host(run_context& context, uint32_t index, std::string name)
  : context_{context},
    index_{index},
    name_{std::move(name)},
    disk_{context.drawn.options.seed, index},
    random_{context.drawn.options.seed, "host", index},
    machine_random_{context.drawn.options.seed, "blocking calls", index},
    log_{std::make_shared<spdlog::logger>(name_, std::make_shared<trace_sink>(context.time, context.tracer))},
    clocks{context.time},
    disk_jobs{context.time, disk_, {context.drawn.options.seed, "disk times", index}, context.drawn.bulk_job_time} {
  log_->set_level(context.tracer.on() ? spdlog::level::debug : spdlog::level::off);
}

simulated_host::~simulated_host() = default;

void simulated_host::assign(std::shared_ptr<const cluster> file, std::string node_name) {
  file_ = std::move(file);
  node_name_ = std::move(node_name);
}

void simulated_host::assign_successor_of(const simulated_host& old, bool takes_address) {
  auto file = *context_.drawn.config;
  auto own = file.nodes[index_];
  own.name = old.node_name();
  if (takes_address)
    own.address = old.description().address;
  std::erase_if(file.nodes, [&](auto& node) { return node.name == own.name || node.name == name_; });
  // The file must list a member, and earlier successors may be the only ones left. The hosts for clones come last.
  for (auto* host : std::span{context_.hosts}.first(context_.drawn.config->nodes.size()))
    if (host->node_name() != own.name && context_.checks->expected().latest().find(host->id())) {
      std::erase_if(file.nodes, [&](auto& node) { return node.name == host->node_name() || node.name == host->name(); });
      file.nodes.push_back(host->description());
    }
  file.nodes.push_back(own);
  context_.tracer.record(context_.time.now(), "{} TAKES THE NAME {}", name(), own.name);
  assign(std::make_shared<const cluster>(std::move(file)), own.name);
}

bool simulated_host::listens_at(const endpoint& where) const {
  return alive_ && !is_hidden && description().address.port == where.port && description().address.host == where.host;
}

/// The environment of one process. Roles of a dead process may still hold it.
class simulated_host::simulated_environment : public environment, paxos_hooks::checker, paxos_hooks::event_sink {
public:
  explicit simulated_environment(simulated_host& on) : host_{on}, directory_{directory} {
    files_ = on.disk_.plug([&on](disk::lane where, std::function<caf::error()> work, disk::completion done) {
      on.disk_jobs.submit(where, {std::move(work), std::move(done)});
    });
    hooks().simulator = this;
    hooks().add_sink(*this, 0); // Gets the events that a user's role observes.
  }

  caf::actor_system& system() override { return host_.context_.time.system(); }
  int64_t wall_clock_us() const override { return host_.clocks.wall_clock_us(); }
  std::chrono::nanoseconds boot_clock() const override { return host_.clocks.boot_clock(); }
  std::chrono::nanoseconds frozen_time(caf::actor_clock::time_point now) const override {
    return host_.main_.freezes.frozen_time(now);
  }
  uint64_t random() override { return host_.random_.next(); }
  synod::disk& files() override { return *files_; }
  const std::filesystem::path& data_directory() const override { return directory_; }
  caf::expected<std::shared_ptr<sockets>> listen(const client_port& port) override {
    if (port.key != "resp") // Simulated clients speak no other protocol.
      return host_.context_.connections->listen_without_clients(host_.index_, host_.main_);
    return host_.context_.connections->listen(host_.index_, host_.main_);
  }
  std::unique_ptr<state_machine> make_state_machine() override {
    auto made = simulated_database::on(database_host(), host_.make_machine(random()));
    // A replica also creates state machines after it was spawned, to restore snapshots.
    auto is_replica = host_.spawning_ == "replica" || host_.spawning_.empty();
    if (is_replica && host_.observer)
      return std::make_unique<observed_machine>(std::move(made), host_.observer);
    return is_replica && !host_.runs_copy ? host_.context_.checks->observe(host_.index_, std::move(made)) : std::move(made);
  }
  shared_pages* pages() override { return host_.lacks_pages ? nullptr : &host_.pages_; }
  bool has_threads() const override { return false; }
  std::unique_ptr<worker> make_worker(std::function<void()> on_entered) override {
    auto draw_wait = [&random = host_.machine_random_, &stall = host_.disk_jobs.stall] {
      return random.below(4) != 0 ? duration{0}
                                  : random.around(stall > duration{0} && random.below(10) == 0 ? stall : worker::max_wait);
    };
    return std::make_unique<simulated_worker>(host_.context_.time, host_.main_, draw_wait, std::move(on_entered));
  }
  spdlog::logger& log() override { return *host_.log_; }
  bool wants_events() override { return host_.recorder() || environment::wants_events(); }
  void report(const event& reported) override {
    if (auto* recorder = host_.recorder())
      recorder->on_event(reported);
    log().debug(to_string(reported, host_.context_.drawn.config.get()));
  }
  void fatal(const std::string& why) override { host_.die(why); }

private:
  bool is_watched() const { return host_.alive_ && !host_.runs_copy && host_.index_ < host_.context_.drawn.config->nodes.size(); }
  void on_sent(const caf::message& content) override {
    if (is_watched())
      host_.context_.checks->on_send(host_.index_, content);
  }
  void on_delivered(const caf::message& content) override {
    if (is_watched())
      host_.context_.checks->on_arrival(host_.index_, content);
  }
  void on_disturbed() override { host_.context_.is_disturbed = true; }
  void on_forged() override { host_.context_.checks->has_forgeries = true; }
  void on_event(const paxos_event& event) override {
    if (is_watched())
      host_.context_.checks->on_event(host_.index_, event);
  }

  simulated_database::host database_host() {
    auto is_checked = [&on = host_] { return !on.runs_copy; };
    auto is_writing = [&on = host_, process = host_.main_.process] { return on.main_.process == process && on.disk_.plugged(); };
    return {*files_,
            host_.index_ == 1,
            [&on = host_] { return on.machine_random_.chance(5 * on.disk_.behaviour().error_per_million); },
            [=, &on = host_](slot_number slot_out) {
              if (is_checked() && is_writing())
                on.context_.checks->on_committed(on.index_, slot_out);
            },
            [=, &on = host_](const char* invariant, const std::string& text) {
              if (is_checked())
                on.context_.checks->fail(invariant, fmt::format("replica {} {}", on.name(), text));
            },
            host_.engine,
            [&on = host_] { return on.machine_random_.next(); },
            [&on = host_](slot_number slot) { return on.context_.checks->allows_storage_error(slot); },
            host_.index_ == 2
              && !host_.context_.drawn.has(fault::interrupt), // Reopening would spoil the export of an undone write.
            [&on = host_](std::string file) { on.torn_database = std::move(file); },
            is_writing,
            [&on = host_] { return on.disk_.was_damaged(); }};
  }

  simulated_host& host_;
  std::filesystem::path directory_;
  std::unique_ptr<synod::disk> files_;
};

std::unique_ptr<state_machine> simulated_host::make_machine(uint64_t seed) const {
  return context_.drawn.make_machine(context_.known, *start_->config(), installed, seed);
}

void simulated_host::start(std::optional<uint64_t> operations) {
  auto& time = context_.time;
  if (has_left() || is_idle())
    return;
  alive_ = true;
  exit_reason_.clear();
  context_.tracer.record(time.now(), "{} STARTS (start {})", name(), ++starts_);
  environment_ = std::make_shared<simulated_environment>(*this);
  if (operations)
    disk_.unplug_after(*operations);
  main_ = strand{};
  main_.process = ++context_.processes;
  disk_jobs.attach(main_);
  auto refused_reads = disk_.refused_reads();
  if (!survives(start_roles()))
    return;
  is_id_used_ = true;
  if (waits_)
    return wait_for_cluster(operations);
  has_started_ = true;
  start_number_ = start_->known().own.current();
  auto* found = inspect().find<acceptor>();
  if (found && found->repaired_torn_write()) {
    ++cuts_;
    check_repaired_log();
  }
  if (found && !runs_copy)
    check_doubt(*found, disk_.refused_reads() > refused_reads);
  if (!runs_copy)
    context_.checks->on_start(index_, found, inspect().find<leader>(), inspect().find<replica>(), inspect().find<gateway>());
  if (context_.spawn_client && !runs_copy && inspect().find<replica>())
    std::ignore = start_role(embedded_client_name, [this] { return context_.spawn_client(*this, environment_); });
  context_.net->on_start(index_);
  spawn_node();
  await_state();
}

void simulated_host::await_state() {
  auto finish = [this, process = main_.process](const caf::message& reply) {
    auto loaded = reply.match_elements<caf::error>() ? reply.get_as<caf::error>(0) : caf::error{};
    context_.time.after(duration{0}, [this, process, loaded] {
      if (auto problem = alive_ && main_.process == process ? start_->finish(environment_->files(), loaded) : caf::error{})
        fail_to_start(problem);
    });
  };
  auto found = std::ranges::find(roles_, "replica", &role::name);
  if (found == roles_.end())
    finish({});
  else
    send_request(context_.time, main_, found->handle, caf::make_message(loaded_atom_v), finish);
}

simulated_host::image simulated_host::copy() const {
  return {disk_.copy(), file_, node_name_, installed};
}

void simulated_host::start_from(const image& earlier, bool heals) {
  has_left_ = is_hidden = false;
  heals_copy = heals;
  runs_copy = true;
  installed = earlier.installed;
  disk_.put_back(earlier.files);
  pages_.clear();
  assign(earlier.file, earlier.node_name);
  drop_packets(false);
  start();
}

/// Stops the process if a step of its start has failed, or the power has failed during the step.
bool simulated_host::survives(const caf::error& problem) {
  if (problem && disk_.plugged())
    fail_to_start(problem);
  if (alive_ && !disk_.plugged()) {
    stop(stop_mode::power);
    if (on_end)
      on_end();
  }
  disk_.cancel_unplug();
  return alive_;
}

void simulated_host::wait_for_cluster(std::optional<uint64_t> operations) {
  // A real process continues with the directory as `startup::enter` has read it again. A restart has the same effect.
  auto enter = [this, operations, process = main_.process](const initial_cluster& found) {
    if (!alive_ || main_.process != process)
      return;
    context_.tracer.record(context_.time.now(), "{} ENTERS cluster {:016x}", name(), found.id);
    has_started_ = false;
    if (operations)
      disk_.unplug_after(*operations);
    if (!survives(start_->enter(environment_->files(), found)))
      return;
    stop(stop_mode::clean);
    start(operations);
  };
  if (context_.enter_together)
    context_.enter_together->push_back(enter);
  auto on_found = [this, enter](const initial_cluster& found) {
    auto all = std::exchange(context_.enter_together, std::nullopt);
    if (!all)
      all.emplace(1, enter);
    context_.time.after(duration{0}, [all, found] {
      for (auto& one : *all)
        one(found);
    });
  };
  waiting_options options{start_->rule(), transport_of(context_, *this),        environment_, {},
                          on_found,       start_->reread(environment_->files())};
  if (auto* tamper = context_.drawn.options.tamper_with_waiting)
    tamper(options);
  context_.time.as(main_, [&] {
    roles_.push_back({"node", spawn_waiting_node(std::move(options)), &main_});
    context_.time.pin(roles_.back().handle, main_);
  });
}

/// Remains of a torn write could continue the log after a further crash. That needs records of equal sizes, which few runs have.
void simulated_host::check_repaired_log() {
  const simulated_disk::inspection by_check;
  log_segments segments{{std::filesystem::path{directory} / "acceptor", start_->config()->name, start_->self().name,
                         log_segments::smallest_bytes, 0, true, start_->config()->id}};
  auto found = scan_log(environment_->files(), segments, {});
  if (!found)
    return context_.checks->fail("storage", text_of(found.error()));
  auto bytes = disk_.copy().at(segments.path_of(found->last.segment));
  if (std::any_of(bytes.begin() + static_cast<long>(found->end_offset.value_or(0)), bytes.end(),
                  [](auto byte) { return byte != std::byte{0}; }))
    context_.checks->fail("storage", fmt::format("node {} has cut a torn write off its log, but bytes remain after offset {}",
                                                 name(), found->end_offset.value_or(0)));
}

/// A failed read justifies a doubt only in the process that has seen it.
void simulated_host::check_doubt(const acceptor& started, bool has_failed_to_read) {
  if (!started.accepted().lost())
    return;
  if (has_failed_to_read)
    context_.checks->damaged_log(index_);
  else if (!disk_.was_damaged())
    context_.checks->fail("D1", fmt::format("acceptor {} is in doubt, although it has read an intact log", name()));
}

void simulated_host::check_database() {
  const simulated_disk::inspection by_check;
  auto committed = context_.checks->committed_slot(index_);
  if (committed <= 1 || disk_.was_damaged())
    return;
  auto& files = environment_->files();
  auto replica = std::filesystem::path{directory} / "replica";
  auto stored = simulated_database::committed_slot(files, replica / state_directory::name).value_or(0);
  for (auto names = files.list(replica); auto& name : *names)
    if (snapshot_slot(name) > stored && check_snapshot(files, replica / name, {}))
      stored = *snapshot_slot(name);
  if (stored < committed)
    context_.checks->fail("S4", fmt::format("replica {} had committed the slots below {}, but starts with those below {}", name(),
                                            committed, stored));
}

caf::error simulated_host::start_roles() {
  auto file = std::make_shared<cluster>(*file_);
  file->self_healing &= !runs_copy || heals_copy;
  start_.emplace(file, node_name_, directory);
  waits_ = true;
  auto draw_id = [this] { return is_id_used_ || runs_copy ? static_cast<node_id>(random_.next() | 1) : id_; };
  auto problem = start_->open(environment_->files(), draw_id, random_.next());
  if (start_->members().has_left() && !heals_copy)
    leave();
  else if (auto refusal = runs_copy ? start_->refusal() : std::nullopt)
    exit(*refusal);
  is_copy_refused_ |= heals_copy && start_->defect();
  if (problem || start_->must_wait() || !disk_.plugged())
    return problem;
  waits_ = false;
  id_ = start_->self().id;
  if (std::exchange(is_copy_refused_, false))
    runs_copy = heals_copy = false;
  if (!runs_copy) {
    context_.checks->on_id(index_, id_);
    check_database();
    if (auto first = std::exchange(context_.cluster_id, start_->config()->id); first != 0 && first != context_.cluster_id)
      context_.checks->fail("bootstrap", fmt::format("node {} belongs to a second cluster", name()));
  }
  if (recorder())
    recorder()->on_start(name(), description().roles);
  auto machine = simulated_database::on({.files = environment_->files(), .engine = engine}, make_machine(0));
  return start_->start_roles(context_.known, environment_, *machine, *this);
}

remote_actors simulated_host::start_actor_directory() {
  if (!context_.drawn.options.user_workload && users_roles(context_.known).empty()) // Only users' roles need the actor directory.
    return {};
  context_.time.as(main_, [&] {
    roles_.push_back({actor_directory_name, spawn_actor_directory(context_.known, environment_, start_->self().id), &main_});
    context_.time.pin(roles_.back().handle, main_);
  });
  return {roles_.back().handle, start_->self().id};
}

caf::error simulated_host::start_role(const std::string& role_name, const spawn_function& spawn) {
  if (!disk_.plugged())
    return runtime_failure("the power has failed");
  spawning_ = role_name;
  context_.time.as(main_, [&] {
    if (auto spawned = spawn()) {
      context_.time.pin(*spawned, main_);
      roles_.push_back({role_name, *spawned, &main_});
    } else if (disk_.plugged()) {
      auto is_of_user = std::ranges::contains(users_roles(context_.known), role_name);
      fail_to_start(spawned.error(), is_of_user ? "role " + role_name + " failed to start: " : "");
    }
  });
  spawning_.clear();
  context_.time.settle({&main_}); // Run the role's initialization.
  return alive_ && disk_.plugged() ? caf::error{} : runtime_failure("the process has stopped");
}

caf::expected<uint64_t> simulated_host::last_record() {
  auto record = std::make_shared<uint64_t>(0);
  for (auto& role : roles_)
    if (role.name == "acceptor")
      ask_now(role.handle, caf::make_message(record_atom_v), [record](const caf::message& reply) {
        if (reply.match_elements<uint64_t>())
          *record = reply.get_as<uint64_t>(0);
      });
  return *record;
}

void simulated_host::spawn_node() {
  auto options = start_->node_options(*environment_);
  for (auto& role : roles_)
    options.roles.push_back({role.name, caf::actor_cast<caf::actor>(context_.net->local_handle(index_, role.handle))});
  options.definitions = &context_.known;
  options.links = transport_of(context_, *this);
  options.log = log_;
  options.fatal = [this](const std::string& why) { die(why); };
  options.refuse_directory = [this](const std::string& why, bool) {
    if (members().has_left() && !heals_copy)
      return leave();
    if (alive_ && !runs_copy)
      context_.checks->fail("identities", fmt::format("node {} exited although its directory is the latest: {}", name(), why));
    exit(why);
  };
  options.exit_for_good = [refuse = options.refuse_directory](const std::string& why) { refuse(why, false); };
  options.read_file = [this] { return *file_; };
  options.service.leave = [this] { leave(); };
  context_.time.as(main_, [&] {
    auto actor = caf::actor_cast<caf::actor>(context_.time.system().spawn<node_manager>(std::move(options)));
    context_.time.pin(actor, main_);
    roles_.push_back({"node", actor, &main_});
  });
  node_ = inspect().find<node_manager>();
}

void simulated_host::ask(caf::message request, std::function<void(const caf::message&)> on_reply) {
  if (has_roles() || is_waiting())
    send_request(context_.time, main_, roles_.back().handle, std::move(request), std::move(on_reply));
}

void simulated_host::ask_now(const caf::actor& to, caf::message request, std::function<void(const caf::message&)> on_reply) {
  send_request(context_.time, main_, to, std::move(request), std::move(on_reply));
  context_.time.settle({&main_});
}

const peer_identities::entry* simulated_host::evidence_of(const simulated_host& other) const {
  return start_ && start_->known().is_durable() ? start_->known().find(other.id()) : nullptr;
}

void simulated_host::leave() {
  if (!alive_)
    return;
  if (!runs_copy) {
    context_.checks->leaves(index_);
    context_.checks->on_stop(index_); // The run may end before the process is stopped.
    has_left_ = true;
  }
  exit("it was removed and is no longer needed");
}

void simulated_host::destroy() {
  stop(stop_mode::power);
  has_left_ = true;
  lose_disk();
}

void simulated_host::lose_disk() {
  context_.tracer.note("fault", context_.time.now(), "{} LOSES ITS DISK", name());
  last_members_ = {};
  has_started_ = false;
  disk_.erase();
  context_.checks->lost_disk(index_);
}

node_report simulated_host::report() const {
  node_report made{{name_, id(), description().address, {}, description().roles}, {}, "it does not answer"};
  if (!alive_ || !node_ || is_paused())
    return made;
  std::vector<message<schema::RoleStatus>> replies;
  made.node.roles.clear();
  auto add = [&](const auto* found) {
    if (found)
      made.node.roles.emplace_back(replies.emplace_back(found->status())->getRole().cStr());
  };
  add(inspect().find<replica>());
  add(inspect().find<leader>());
  add(inspect().find<acceptor>());
  add(inspect().find<gateway>());
  made.status = node_->status({std::move(replies)});
  return made;
}

/// A real process exits with status 2 after `invalid_input`, and its supervisor then gives up.
void simulated_host::fail_to_start(const caf::error& problem, const std::string& prefix) {
  if (alive_ && problem == caf::sec::invalid_argument && text_of(problem).contains("(simulated)") && !disk_.was_damaged())
    context_.checks->fail(
      "storage", fmt::format("node {} exits with status 2 after a disk error that passes: {}", name(), text_of(problem)));
  die(prefix + text_of(problem));
}

/// Stops the process after a fatal error. Any cause other than a simulated fault is a violation.
void simulated_host::die(const std::string& why) {
  if (!alive_)
    return;
  auto has_read_damage = disk_.was_damaged() && why.ends_with("the record is damaged");
  auto has_other_engine = engine != 0 && why.find("needs the engine") != why.npos;
  if (!why.contains("(simulated)") && !has_read_damage && !has_other_engine)
    context_.checks->fail(why.starts_with("role ") ? "roles" : "storage",
                          fmt::format("node {} exited with an unexpected error: {}", name(), why));
  auto is_of_database = why.find("the database has failed") != why.npos || why.find("/replica/state") != why.npos;
  if (has_started_ && why.contains("No space left") && !is_of_database)
    context_.checks->fail("storage", fmt::format("node {} exited because its disk is full: {}", name(), why));
  exit(why);
}

void simulated_host::exit(const std::string& why) {
  if (!alive_)
    return;
  context_.tracer.record(context_.time.now(), "{} EXITS: {}", name(), why);
  if (recorder())
    recorder()->on_stop(name(), "exits: " + why);
  exit_reason_ = why;
  alive_ = false; // Discards everything that the process still sends or writes.
  disk_jobs.interrupt();
  context_.time.after(duration{0}, [this, process = main_.process] {
    if (main_.process != process)
      return;
    stop(stop_mode::kill);
    if (on_end)
      on_end();
  });
}

void simulated_host::exit_during_command() {
  if (!alive_)
    return;
  pages_.detach();
  has_died_in_command_ = true;
  exit("it is killed during a command");
}

void simulated_host::stop(stop_mode how) {
  if (!runs())
    return;
  auto& time = context_.time;
  context_.tracer.record(time.now(), "{} {}", name(),
                         how == stop_mode::power  ? "LOSES ITS POWER"
                         : how == stop_mode::kill ? "IS KILLED"
                                                  : "shuts down");
  if (recorder() && how == stop_mode::quiet)
    recorder()->stop();
  else if (recorder())
    recorder()->on_stop(name(), how == stop_mode::power ? "loses its power" : how == stop_mode::clean ? "stops" : "is killed");
  alive_ = false;
  leased_rounds_ += inspect().leased_rounds();
  if (how == stop_mode::clean)
    disk_jobs.detach();
  else
    disk_jobs.interrupt();
  if (how == stop_mode::power)
    disk_.cut_power();
  // Two kills could fail an ordinary command in place, which the reference cannot foresee.
  auto hits_ordinary_command = !std::exchange(has_died_in_command_, false) && how != stop_mode::clean && pages_.would_blame(id_);
  if (how == stop_mode::power || hits_ordinary_command)
    pages_.clear();
  else if (how != stop_mode::clean)
    pages_.detach();
  if (node_)
    last_members_ = std::exchange(node_, nullptr)->members();
  if (!runs_copy)
    context_.checks->on_stop(index_);
  context_.net->on_stop(index_, how == stop_mode::clean   ? network::closing::orderly
                                : how == stop_mode::power ? network::closing::silent
                                                          : network::closing::abrupt);
  context_.connections->on_stop(index_, how == stop_mode::power);
  for (auto& role : roles_)
    time.as(*role.on, [&] {
      caf::anon_send_exit(role.handle, how == stop_mode::clean && (role.name == "node" || role.name == "replica")
                                         ? caf::exit_reason::user_shutdown
                                         : caf::exit_reason::kill);
    });
  time.drain({&main_});
  if (how == stop_mode::clean)
    disk_jobs.complete();
  roles_.clear();
  main_.process = 0;
}

void simulated_host::announce_stop() {
  context_.tracer.note("fault", context_.time.now(), "{} RECEIVES SIGTERM", name());
  if (alive_ && node_)
    context_.time.as(main_, [&] { caf::anon_send(roles_.back().handle, stopping_atom_v, start_->self().id); });
}

void simulated_host::stop_gateway() {
  for (auto& role : roles_)
    if (role.name == "gateway")
      context_.time.as(main_, [&] { caf::anon_send_exit(role.handle, caf::exit_reason::normal); });
}

std::shared_ptr<const bool> simulated_host::retire() {
  announce_stop();
  for (auto& role : roles_)
    if (auto* defined = context_.known.role(role.name); defined && defined->drains && role.name != "gateway")
      context_.time.as(main_, [&] { caf::anon_send_exit(role.handle, caf::exit_reason::normal); });
  auto has_replied = std::make_shared<bool>(true);
  for (auto& role : roles_)
    if (role.name == "leader")
      context_.time.as(main_, [&] {
        *has_replied = false;
        context_.time.system().spawn(
          [has_replied, to = caf::actor_cast<leader_actor>(role.handle)](caf::event_based_actor* self) {
            self->request(to, caf::infinite, caf::close_atom::value)
              .then([has_replied](caf::ok_atom) { *has_replied = true; }, [](const caf::error&) {});
          });
      });
  return has_replied;
}

void simulated_host::pause(bool on) {
  if (recorder())
    recorder()->set_frozen(name(), on);
  if (on)
    return context_.time.hold(main_);
  drop_packets(false);
  context_.time.release(main_);
}

void simulated_host::suspend() {
  pause(true);
  drop_packets(true);
}

void simulated_host::drop_packets(bool on) {
  if (std::exchange(drops_packets_, on) == on)
    return;
  context_.connections->suspend(index_, on);
  for (uint32_t other = 0; other < context_.net->participants(); ++other)
    for (auto [from, to] : {std::pair{index_, other}, {other, index_}})
      if (from != to) {
        if (on)
          context_.net->cut(from, to, true);
        else
          context_.net->repair(from, to);
      }
}

void simulated_host::slow_down_disk(duration delay) {
  disk_jobs.delay = delay;
  if (recorder())
    recorder()->set_slow_disk(name(), delay > duration{0});
}

void simulated_host::slow_down(duration cost) {
  main_.cost = cost;
}

} // namespace synod::simulation
