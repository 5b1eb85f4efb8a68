// Uses each name in the API reference of Synod 1.0, with its documented members. Every 1.x must compile and link this source.
// Never edit it. The functions are not meant to run, and their order follows the API reference.
//
// The source spells no unlisted type of Synod. It therefore omits members that need one, such as `machine_limits::memory`.
#include <synod/control.hpp>
#include <synod/gateway.hpp>
#include <synod/role.hpp>
#include <synod/simulation.hpp>
#include <synod/sqlite.hpp>
#include <synod/state_machine.hpp>
#include <synod/store.hpp>
#include <synod/synod.hpp>
#include <synod/web_ui.hpp>

#include <capnp/schema.capnp.h>
#include <spdlog/logger.h>

#include <concepts>

namespace stable_names {

struct ping {
  synod::position at;
};
auto inspect(auto& visit, ping& x) {
  return visit(x.at);
}

} // namespace stable_names

CAF_BEGIN_TYPE_ID_BLOCK(stable_names, first_custom_type_id)
CAF_ADD_TYPE_ID(stable_names, (stable_names::ping))
CAF_END_TYPE_ID_BLOCK(stable_names)

namespace stable_names {

using namespace std::chrono_literals;
using std::string, std::string_view, std::optional, std::vector, std::chrono::milliseconds, std::chrono::nanoseconds;
using path = std::filesystem::path;
using chunk_writer = std::function<void(string_view)>;
using chunk_reader = std::function<string()>;

/// Compiles only if each value has the type `Expected`, apart from `const` and references.
template <class Expected, class... Values>
void is(const Values&...) {
  static_assert((std::same_as<Expected, Values> && ...));
}

// -- state machines ------------------------------------------------------------

struct colour {
  uint64_t number = 0;
  string name;
};

} // namespace stable_names

template <>
struct synod::encoding::codec<stable_names::colour> {
  static void write(synod::encoding::writer& to, const stable_names::colour& value) {
    to.number(value.number);
    to.text(value.name);
  }
  static void read(synod::encoding::reader& from, stable_names::colour& value) {
    value.number = from.number();
    value.name = from.text();
  }
};

namespace stable_names {

using any_message = synod::message<capnp::schema::Value>;

struct add {
  int64_t amount;
  optional<string> note;
};
struct paint {
  colour with;
  any_message details;
};
struct total {};
struct added {
  int64_t amount;
};
struct renamed {
  static constexpr auto notification_name = "old_name";
  string name;
};

class counter {
  int64_t total_;
  synod::map<string, colour> colours_;

public:
  SYNOD_FIELDS(total_, colours_)

  explicit counter(int64_t first = 0) : total_{first} {}

  int64_t apply(const add& x, synod::step& step) {
    is<std::chrono::sys_time<milliseconds>>(step.now);
    is<synod::position>(step.position);
    is<uint16_t>(step.version);
    is<uint64_t>(step.random());
    step.pause();
    step.emit(added{x.amount});
    step.emit(renamed{});
    return total_ += x.amount;
  }
  void apply(const paint& x) { colours_.put(x.with.name, x.with); }
  int64_t query(const total&) const {
    synod::step::pause();
    return total_;
  }
  void describe(synod::status_entries&) const {}
};

synod::machine<counter> counter_machine() {
  is<uint16_t>(synod::since{}.version);
  auto machine = synod::machine<counter>{"counter", int64_t{5}}
                   .command<add>("add")
                   .command<total>("total")
                   .command<paint>("paint", synod::since{2})
                   .notification<added>()
                   .field<add>("note", synod::since{.version = 2})
                   .version(3)
                   .may_block()
                   .keep_notifications(4096);
  is<string>(machine.name(), machine.layout());
  is<vector<string>>(machine.words_of(total{}));
  return machine;
}

void use_map(synod::map<string, int>& map) {
  using type = synod::map<string, int>;
  is<std::pair<string, int>>(type::value_type{type::key_type{}, type::mapped_type{}});
  const type copy = map;
  is<size_t>(copy.size());
  is<bool>(copy.empty(), copy.contains("a"), map.put("a", 1), map.erase("a"));
  is<optional<int>>(copy.get("a"));
  type::iterator each;
  is<type::iterator>(copy.begin(), copy.end(), copy.lower_bound("a"), copy.upper_bound("a"), map.erase(each, each));
  is<type::iterator>(++each, --each);
  is<type::iterator>(each++);
  is<type::iterator>(each--);
  is<bool>(each == map.end());
  is<type::value_type>(*each);
  is<int>(each->second);
  map.clear();
}

void use_encoding() {
  synod::encoding::writer to;
  to.number(1);
  to.text("a");
  to.insert_size(0);
  to.sorted(
    0, [](synod::encoding::writer&) -> const void* { return nullptr; }, [](synod::encoding::writer&, const void*) {});
  to.flush();
  is<string>(to.bytes);
  is<bool>(to.is_tagged);

  synod::encoding::reader from{to.bytes}, command{to.bytes, true};
  is<size_t>(from.max_command_bytes, from.max_command_depth, from.enter(8));
  is<uint64_t>(from.number(), command.number(255));
  is<string_view>(from.text(), from.rest());
  from.leave();
  from.expect_end();
}

struct minimal_source : synod::snapshot_source {
  output next() override { return end{}; }
  uint64_t digest() const override { return synod::hash_for_digest("a", synod::hash_for_digest("b")); }
};

struct full_source : minimal_source {
  output next() override { return delays_writes() ? output{pending{}} : output{chunk{"a"}}; }
  size_t held_bytes() const override { return synod::snapshot_chunk_bytes; }
  bool delays_writes() const override { return false; }
};

struct state_on_disk {
  void apply(const add&) {}
  void snapshot(const chunk_writer&) const {}
  void restore(const chunk_reader&) {}
  std::unique_ptr<synod::snapshot_source> begin_snapshot() { return std::make_unique<full_source>(); }
  string open(const path&) { return {}; }
  void commit(string_view) {}
  optional<synod::storage_failure> failure() const { return synod::storage_failure{.text = "lost", .is_damage = true}; }
  bool wants_commit() const { return false; }
  synod::storage_engine engine() const { return {.name = "own", .version = 1'000'000}; }
  void enclose(synod::step&, bool, const std::function<void()>& command) try { command(); } catch (const synod::command_error&) {
    const synod::transaction_lost lost{std::current_exception()};
    is<std::exception_ptr>(lost.cause);
    throw lost;
  }
};

// -- nodes and clients ---------------------------------------------------------

synod::client_options client_limits() {
  return {.timeout = 1s, .max_calls = 1, .max_bytes = 1, .max_in_flight = 1};
}

/// Sets the fields that `node_options` and `local_cluster_options` share.
void set_common_options(auto& options) {
  options.logger = std::shared_ptr<spdlog::logger>{};
  options.on_fatal = [](const string&) {};
  options.client = client_limits();
  options.config_file = path{"cluster.conf"};
  options.data_directory = path{"data"};
}

void use_status(const synod::node_status& status) {
  is<bool>(status.is_ready, status.is_ready_for_writes);
  is<string>(status.why_not_ready);
  is<optional<string>>(status.leader);
  is<unsigned>(status.failures_tolerated);
  for (const synod::node_status::member& member : status.members) {
    is<string>(member.name, member.address);
    is<vector<string>>(member.roles);
    is<bool>(member.is_connected);
  }
  for (const synod::node_status::problem& problem : status.problems)
    is<string>(problem.code, problem.text);
}

void use_tenure(synod::tenure& tenure) {
  is<nanoseconds>(synod::tenure::time{});
  is<milliseconds>(synod::tenure::cleanup_time);
  is<string>(tenure.name());
  is<int64_t>(tenure.fencing_token());
  is<bool>(tenure.is_held(), tenure.wait_for(1s));
  const synod::call_options fenced = tenure, with_timeout{tenure, 1s};
  is<const synod::tenure*>(fenced.fence);
  is<optional<milliseconds>>(with_timeout.timeout);
}

/// Uses the functions that a node and a member of a local cluster share.
void use_member(const auto& member) {
  is<string>(member.name(), member.raise_version(), member.release_engine());
  use_status(member.status());
  member.backup(path{"backup"});
  synod::running_singleton running;
  running = member.synod::basic_member::singleton("name", synod::singleton_options{.ttl = 5s}, use_tenure);
  auto moved = std::move(running);
  is<bool>(moved.is_active());
  moved.stop();
}

void use_node(const synod::registry& known, int argc, char** argv) try {
  synod::node_options options = synod::node_options::parse(argc, argv);
  set_common_options(options);
  options.name = "a";
  options.secret_file = path{"secret"};
  options.exports_state = false;
  synod::node node{counter_machine(), options};
  synod::node with_roles{known, counter_machine(), options};
  synod::node<> untyped{known, options};
  is<synod::typed_client<counter>>(node.client(), with_roles.client());
  is<synod::typed_client<>>(untyped.client());
  use_member(node);
  is<string>(node.apply(), node.remove_node("b"));
  node.wait();
  node.stop();
} catch (const synod::start_error& why) {
  throw synod::start_error{why.what(), why.is_bad_input()};
}

void use_programs(int argc, char** argv) {
  synod::registry known, copy{synod::built_in()};
  known = copy;
  known.add(counter_machine());
  known.add(synod::machine<state_on_disk>{"on-disk"}.command<add>("add"));
  is<synod::registry>(synod::with_gateway(), synod::with_store(), synod::with_web_ui());
  is<synod::registry>(synod::with_gateway(known), synod::with_store(known), synod::with_web_ui(known));
  is<int>(synod::run_node(known, argc, argv), synod::run_dev(known, argc, argv));
  synod::run_control(known, argc, argv);
}

void use_reply_value(const synod::reply_value& reply) {
  using kind = synod::reply_value::kind;
  using meaning = synod::reply_value::meaning;
  is<kind>(reply.type, kind::nil, kind::status, kind::error, kind::integer, kind::bulk, kind::array);
  is<meaning>(reply.shape, meaning::plain, meaning::decimal, meaning::map, meaning::pairs, meaning::encoded);
  is<int64_t>(reply.integer);
  is<string>(reply.text);
  is<vector<synod::reply_value>>(reply.elements);
}

void use_client(const synod::typed_client<counter>& client) {
  const synod::future<int64_t> sum = client.call(add{1, {}});
  const synod::future<void> nothing = client.call(paint{}, synod::no_timeout);
  is<int64_t>(sum.get(), client.call(total{}, synod::call_options{}).get());
  is<bool>(sum.is_ready());
  is<synod::wait_status>(sum.wait_for(1s), synod::wait_status::ready, synod::wait_status::timeout,
                         synod::wait_status::tenure_ended);
  sum.then([](const synod::future<int64_t>&) {});
  sum.then([](int64_t) {}, [](const synod::error&) {});
  nothing.then([] {}, [](const synod::error&) {});
  nothing.get();
  use_reply_value(client.call_words({"add", "1"}).get());
  is<synod::future<synod::reply_value>>(client.call_words({"add", "1"}, 1s), client.query_words({"total"}),
                                        client.query_words({"total"}, 1s));
  is<synod::running_singleton>(client.singleton("name", {}, use_tenure));
}

void use_connect() {
  const synod::connect_options options{.secret_file = "secret", .timeout = 1s, .logger = nullptr, .client = client_limits()};
  const path file{"cluster.conf"};
  is<synod::typed_client<counter>>(synod::connect(file, counter_machine()), synod::connect(file, counter_machine(), options));
  is<synod::typed_client<>>(synod::connect(file), synod::connect(file, options));
}

template <class Error, class Base>
void use_error() {
  static_assert(std::derived_from<Error, Base>);
  const Error error{"text"};
  is<const char*>(error.what());
  is<bool>(error.may_have_been_performed());
}

void use_errors() {
  use_error<synod::error, std::runtime_error>();
  use_error<synod::not_performed, synod::error>();
  use_error<synod::stopped, synod::not_performed>();
  use_error<synod::stale_token, synod::not_performed>();
  use_error<synod::outcome_unknown, synod::error>();
  use_error<synod::command_error, synod::error>();
  use_error<synod::decode_error, synod::error>();
  use_error<synod::truncated, synod::error>();
  use_error<synod::unknown_position, synod::error>();
  use_error<synod::sqlite::sql_error, synod::command_error>();
  static_assert(std::derived_from<synod::start_error, synod::error> && std::derived_from<synod::transaction_lost, synod::error>);
  is<int>(synod::command_error{"text", 7}.code(), synod::sqlite::sql_error{"text", 7}.code());
}

void use_notifications(const synod::typed_client<counter>& client) {
  const synod::position at{.slot = 1, .index = 1, .checksum = 0};
  is<bool>(at == synod::position{}, at < synod::position{});
  is<optional<synod::position>>(synod::parse_position(to_string(at)));
  const synod::positioned<int64_t> read = client.read_with_position(total{}).get();
  is<int64_t>(read.value, client.read_with_position(total{}, 1s).get().value);

  const synod::subscription<added> one = client.subscribe<added>(read.position);
  is<synod::future<synod::subscription<added>::batch>>(one.next());
  for (vector<synod::positioned<added>>& batch : one)
    for (auto& [value, position] : batch) {
      is<added>(value);
      is<synod::position>(position);
    }
  one.close();
  using several = synod::subscription<added, renamed>;
  is<several>(client.subscribe<added, renamed>());
  is<std::variant<added, renamed>>(several::value_type{}, (*client.subscribe<added, renamed>().begin()).at(0).value);
}

void use_local_cluster(const synod::registry& known) {
  synod::local_cluster_options options;
  set_common_options(options);
  options.roles = {"watcher"};
  options.settings = "[replica]";
  synod::local_cluster cluster{counter_machine(), 3}, with_options{counter_machine(), 3, options};
  synod::local_cluster with_roles{known, counter_machine(), 3}, with_both{known, counter_machine(), 3, options};
  synod::local_cluster<> untyped{known, 3}, untyped_with_options{known, 3, options};
  const synod::local_cluster<counter>::member member = cluster[0];
  use_member(member);
  is<synod::typed_client<counter>>(member.client());
  is<synod::typed_client<>>(untyped[0].client());
  is<size_t>(cluster.size());
  cluster.stop(0);
  cluster.start(0);
  cluster.shut_down();
}

// -- roles ---------------------------------------------------------------------

using pinged = caf::typed_actor<caf::replies_to<ping>::with<int64_t>>;

struct child : pinged::base {
  child(caf::actor_config& config, int64_t) : pinged::base{config} {}
  behavior_type make_behavior() override {
    return {[](const ping&) { return int64_t{1}; }};
  }
};

void use_options(const synod::option_values& options, const synod::option_spec& spec) {
  using kind = synod::option_spec::kind;
  is<kind>(spec.type, kind::duration, kind::bytes, kind::number, kind::flag, kind::text);
  is<milliseconds>(options.duration("a"));
  is<size_t>(options.bytes("a"));
  is<int64_t>(options.number("a"));
  is<bool>(options.flag("a"));
  is<string>(options.text("a"));
  is<std::map<string, string>>(options.all());
  is<vector<string>>(options.first_values());
  synod::option_values none, defaults{vector{spec}};
  std::variant<int64_t, string> value;
  is<optional<string>>(synod::option_values::parse(spec, "1", value));
  defaults.set("a", value);
}

synod::option_spec limit_option() {
  return {.name = "limit",
          .type = synod::option_spec::kind::number,
          .initial = "1",
          .help = "text",
          .min_value = 0,
          .max_value = 9,
          .is_first_value = false};
}

void use_connection(synod::client_connection client) {
  is<size_t>(client.max_line_bytes, client.max_buffer_bytes);
  is<int>(client.max_failed_logins);
  client.read_line([client](string line) { client.write(line); });
  client.read(4, [client](string) { client.close(); });
  is<bool>(client.is_open());
  is<string>(client.address());
  is<synod::login_result>(client.log_in("user", "password"), synod::login_result::accepted, synod::login_result::refused,
                          synod::login_result::too_many_clients);
  is<optional<synod::user_rights>>(client.rights());
  const synod::user_rights rights{.read = true, .write = true, .admin = true, .monitor = true, .script = true, .denied = {"del"}};
  is<bool>(rights.denies("del"));
}

void use_metrics(synod::status_entries& to) {
  synod::latency_histogram latency;
  latency.add(1ms);
  is<int64_t>(latency.bounds_us[0]);
  is<synod::status_entries>(to.counter("calls", 1, "help")
                              .gauge("size", synod::in_bytes(1), "help")
                              .gauge("age", 1s, "help")
                              .gauge("pause", 1ms, "help")
                              .gauge("step", 1us, "help")
                              .flag("busy", true, "help")
                              .text("state", "idle", "help")
                              .histogram("latency", latency, "help")
                              .problem("stuck", false, "text"));
}

void use_basic_role(synod::basic_role& self) {
  is<size_t>(self.max_timers, self.max_blocking_jobs);
  is<synod::option_values>(self.options());
  is<string>(self.node_name());
  is<spdlog::logger>(self.log());
  is<std::chrono::system_clock::time_point>(self.wall_clock());
  is<uint64_t>(self.random());
  is<synod::timer_id>(self.after(1s, [] {}), self.every(1s, [] {}));
  self.cancel(synod::timer_id{});
  is<synod::typed_client<counter>>(self.client(counter_machine()));
  is<synod::typed_client<>>(self.client());
  is<vector<synod::typed_peer<pinged>>>(self.peers<pinged>());
  self.watch_peers<pinged>([](const synod::typed_peer<pinged>& peer) {
    is<synod::node_id>(peer.node);
    is<pinged>(peer.handle);
    is<string>(peer.node_name, peer.role);
  });
  self.set_unready("reason");
  self.set_ready();
  is<bool>(self.is_cut_off());
  is<synod::tenure>(self.tenure());
  is<synod::future<int>>(self.run_blocking([] { return 1; }));
  is<synod::future<void>>(self.run_blocking([] {}));
  self.listen("port", use_connection);
}

class watcher : public synod::role<pinged> {
public:
  explicit watcher(const string& file_name) : file_{*this, file_name} {}

protected:
  behavior_type make_behavior() override {
    return {[this](const ping& x) {
      file_.append("bytes", x.at, [this] { is<synod::position>(file_.last_position()); });
      return int64_t{1};
    }};
  }
  void on_start() override {
    use_basic_role(*this);
    const synod::remote_actors& remote = actors();
    is<size_t>(remote.max_names, remote.max_spawned);
    is<std::chrono::seconds>(remote.timeout);
    remote.add_name("child", spawn<synod::pinned<child>>(int64_t{1}));
    remote.lookup<pinged>(this, synod::node_id{1}, "child", [](caf::expected<pinged>) {});
    remote.spawn<pinged>(this, synod::node_id{1}, "child", caf::make_message(int64_t{1}), [](caf::expected<pinged>) {});
  }
  void describe(synod::status_entries& to) const override { use_metrics(to); }

private:
  synod::export_file file_;
};

struct minimal_role : synod::role<> {};

struct plain_learner : synod::learner<> {
  void on_decision(const synod::decision& decided) override {
    is<uint64_t>(decided.slot);
    for (const synod::decision::command& command : decided.commands) {
      is<uint64_t>(command.session, command.number);
      is<vector<string_view>>(command.words);
    }
  }
  void on_gap(uint64_t, uint64_t) override {}
};

struct learner_with_messages : synod::learner<pinged> {
  behavior_type make_behavior() override {
    return {[](const ping&) { return int64_t{1}; }};
  }
  void on_decision(const synod::decision&) override {}
  void on_gap(uint64_t, uint64_t) override {}
};

void add_roles(synod::registry& known) {
  const synod::role_spec spec = synod::role_of<watcher>("watcher", "help", string{"file"});
  known.add(spec.option(limit_option()).port("port"));
  known.add(synod::role_of<minimal_role>("minimal", "help").singleton());
  known.add(synod::role_of<plain_learner>("plain", "help").singleton({.ttl = 1s}));
  known.add(synod::role_of<learner_with_messages>("with-messages", "help"));
  known.add_actor_type<child, int64_t>("child");
  known.add_messages<caf::id_block::stable_names>();
}

// -- state machines as classes -------------------------------------------------

void use_reply(synod::reply result) {
  is<size_t>(result.element_bytes, result.text_bytes, result.taken());
  is<bool>(result.wanted(), synod::reply{}.wanted());
  result.nil();
  result.status("OK");
  result.error(string{"ERR text"});
  result.integer(1);
  result.bulk(string_view{"bytes"});
  result.no_array();
  result.array(1);
  is<synod::reply>(result.element(0));
  result.replace_by_error("ERR text", 0);
}

void use_context(synod::machine_context& at) {
  is<int64_t>(at.now, at.idle_ms);
  is<uint64_t>(at.slot, at.session, at.query_seed);
  is<uint16_t>(at.version);
  is<const std::function<void(string_view)>*>(at.on_warning);
  is<synod::position>(at.emit("content"));
  at.warn("text;");
  at.pause();
  synod::machine_context::pause("activity");
}

/// Overrides only the required functions, so a further pure virtual function would not compile.
struct minimal_machine : synod::state_machine {
  static constexpr synod::command_spec commands[] = {{"get", 1, synod::command_spec::read},
                                                     {"ttl", 1, synod::command_spec::timed},
                                                     {.name = "set",
                                                      .arity = -2,
                                                      .access = synod::command_spec::kind::write,
                                                      .first_key = 1,
                                                      .last_key = -1,
                                                      .key_step = 1,
                                                      .since = 2,
                                                      .shape = "key",
                                                      .extension = static_cast<const std::any*>(nullptr)}};

  synod::machine_traits traits() override { return {.commands = commands}; }
  void apply(synod::arguments command, synod::reply result, context& at) override {
    is<std::span<const string_view>>(command);
    is<string>(synod::lower_case(command[0]));
    is<bool>(commands[0].accepts_count(command.size()));
    use_reply(result);
    use_context(at);
  }
  void query(synod::arguments, synod::reply, const synod::machine_context&) const override {}
  void snapshot(const synod::state_machine::chunk_writer& write) const override { write("chunk"); }
  void restore(const synod::state_machine::chunk_reader& read, uint16_t) override { is<string>(read()); }
};

struct full_machine : minimal_machine, synod::machine_storage, synod::machine_expiry, synod::machine_work, synod::state_preview {
  synod::machine_traits traits() override {
    const synod::machine_traits all{.commands = commands,
                                    .versions = {{1, 2}},
                                    .layout = "",
                                    .kept_notification_bytes = 4096,
                                    .snapshot_format = 2,
                                    .needs_aligned_arguments = false,
                                    .snapshots_may_delay_writes = false,
                                    .may_block = false,
                                    .engine = synod::storage_engine{},
                                    .storage = this,
                                    .transactions = static_cast<synod::machine_transactions*>(nullptr),
                                    .expiry = this,
                                    .work = this,
                                    .limits = static_cast<synod::machine_limits*>(nullptr),
                                    .preview = this};
    is<bool>(all.is_blocking());
    is<uint16_t>(all.supported_versions().oldest, all.supported_versions().newest);
    return all;
  }
  std::unique_ptr<synod::snapshot_source> begin_snapshot() override { return synod::state_machine::begin_snapshot(); }
  void begin_batch(context&) override {}
  void describe(synod::status_entries&) const override {}

  string open(const path&) override { return {}; }
  void commit(string_view) override {}
  bool wants_commit() const override { return synod::machine_storage::wants_commit(); }
  void close() override {}
  optional<synod::storage_failure> failure() const override { return {}; }

  optional<int64_t> next_deadline() const override { return {}; }
  void end_session(uint64_t, optional<uint64_t>, synod::machine_context&) override {}

  uint64_t work() const override { return work_per_turn; }
  void prefetch(std::span<const synod::arguments>) const override { is<size_t>(max_prefetched, max_text_bytes); }
  bool background_step() override { return false; }

  vector<named_value> preview(synod::arguments) const override { return {{.key = "key", .value = "value"}}; }
};

/// Stays abstract, because `begin_transaction` and `memory` name unlisted types.
struct limited_machine : synod::machine_transactions, synod::machine_limits {
  optional<string> end_transaction() override { return {}; }
  uint64_t version(string_view) const override { return 0; }
  bool is_full() const override { return false; }
  std::map<string, int64_t> changeable_options() const override { return {}; }
};

struct wrapper : synod::machine_wrapper {
  using synod::machine_wrapper::machine_wrapper;
  synod::machine_traits traits() override { return machine_wrapper::traits(); }
  void apply(synod::arguments command, synod::reply result, context& at) override { machine_wrapper::apply(command, result, at); }
  void query(synod::arguments command, synod::reply result, const context& at) const override {
    machine_wrapper::query(command, result, at);
  }
  void restore(const chunk_reader& read, uint16_t version) override { machine_wrapper::restore(read, version); }
  std::unique_ptr<synod::snapshot_source> begin_snapshot() override { return machine_wrapper::begin_snapshot(); }
  void begin_batch(context& at) override { machine_wrapper::begin_batch(at); }
  void describe(synod::status_entries& to) const override { machine_wrapper::describe(to); }
  optional<string> own_state() const override { return machine_wrapper::own_state(); }
};

void add_class(synod::registry& known) {
  auto make = [](const synod::option_values&, uint64_t) -> std::unique_ptr<synod::state_machine> {
    return std::make_unique<wrapper>(std::make_unique<full_machine>());
  };
  known.add(synod::state_machine_definition{.name = "class", .help = "text", .options = {limit_option()}, .make = make});
  minimal_machine{}.snapshot([](string_view) {});
  synod::machine_wrapper{std::make_unique<minimal_machine>()}.snapshot([](string_view) {});
}

void use_messages() {
  synod::builder<capnp::schema::Value> builder, large{4096};
  builder->setInt64(1);
  (*large).setInt64(1);
  const any_message message = builder.finish();
  static_assert(std::same_as<any_message::schema, capnp::schema::Value>);
  is<int64_t>(message->getInt64(), (*message).getInt64());
  is<bool>(static_cast<bool>(any_message{}));
  is<size_t>(message.size_bytes());
  is<capnp::Data::Reader>(message.as_data());
  is<std::span<const uint64_t>>(message.words());
  is<optional<any_message>>(any_message::from(message.words()));
}

// -- SQLite and the simulator --------------------------------------------------

synod::sqlite::database_options sql_options() {
  return {
    .cache_bytes = 4096,
    .max_query_time = 1s,
    .foreign_keys = false,
    .functions = {{"initial", [](string name) { return name.substr(0, 1); }},
                  {"twice", [](int64_t number) { return 2 * number; }, synod::since{2}}},
    .collations = {{"plain", [](string_view first, string_view second) { return first.compare(second); }, synod::since{2}}}};
}

struct books : synod::sqlite::database {
  using value = synod::sqlite::value;

  books() = default;
  explicit books(synod::sqlite::database_options options) : database{std::move(options)} {}

  void apply(const add& x) {
    is<std::variant<std::monostate, int64_t, double, string, vector<uint8_t>>>(value{});
    is<int64_t>(execute("a; b"), execute("?", vector<value>{}));
    is<int64_t>(execute("?", x.amount, x.note, 1.5, "text", vector<uint8_t>{}, value{}, nullptr, 1s, synod::wait_status::ready));
    is<int64_t>(migrate(1, "script"), migrate(vector<string>{"script"}), last_insert_rowid());
    allow_recursion(1000);
  }
  optional<int64_t> query(const total&) const {
    is<vector<add>>(rows<add>("?", 1));
    is<vector<std::tuple<int, string>>>(rows<std::tuple<int, string>>("a"));
    is<vector<vector<value>>>(rows<vector<value>>("a"));
    return row<int64_t>("?", 1);
  }
  void describe(synod::status_entries& to) const { database::describe(to); }
};

void use_sqlite(synod::registry& known) {
  known.add(synod::machine<books>{"books"}.command<add>("add"));
  known.add(synod::machine<books>{"books", sql_options()}.command<total>("total"));
  is<const char*>(synod::sqlite::database::file_name);
  auto on_progress = [](uint64_t, uint64_t) {};
  synod::sqlite::to_backup("source", "books", "backup");
  synod::sqlite::to_backup("source", "books", "backup", sql_options(), on_progress);
  synod::sqlite::to_database("backup", "target");
  synod::sqlite::to_database("backup", "target", sql_options(), on_progress);
}

vector<string> next_command(synod::simulation::random_stream& random, uint32_t client) {
  synod::simulation::random_stream own{1, "purpose"}, of_client{1, "purpose", client};
  is<uint64_t>(own.next(), of_client.below(9));
  is<int64_t>(random.between(1, 9));
  is<nanoseconds>(random.between(1ms, 1s), random.around(1s));
  is<bool>(random.chance(1000));
  return {random.of(vector<string>{"total"})};
}

optional<string> check_commands(const synod::state_machine& state, std::span<const synod::simulation::issued_command> all) {
  is<std::span<const string>>(all[0].command);
  is<uint32_t>(all[0].client);
  is<nanoseconds>(all[0].called);
  is<optional<nanoseconds>>(all[0].returned);
  is<int64_t>(synod::simulation::query(counter_machine(), state, total{}));
  is<synod::reply_value>(synod::simulation::query_words(state, {"total"}),
                         synod::simulation::query_words(state, {"total"}, synod::machine_context{.version = 1}));
  return all[0].reply;
}

optional<string> check_step(std::span<const synod::simulation::running_role> roles) {
  is<string>(roles[0].node, roles[0].role, roles[0].exported("file"));
  is<const watcher*>(dynamic_cast<const watcher*>(roles[0].object));
  is<std::map<string, string>>(roles[0].status);
  is<bool>(roles[0].is_member);
  return {};
}

bool places(const string& role, const synod::node_description& node) {
  is<string>(node.name);
  is<vector<string>>(node.roles);
  return node.has(role);
}

void simulate(const synod::registry& known, int argc, char** argv) {
  const synod::simulation::workload workload{
    .machine = "counter",
    .options = {{"limit", "1"}},
    .roles = {"watcher"},
    .next = synod::simulation::workload::generator{next_command},
    .check = check_commands,
    .role_options = {{"watcher", {{"limit", "1"}}}},
    .places = places,
    .check_step = check_step,
    .check_roles = [](const synod::state_machine&,
                      std::span<const synod::simulation::running_role>) { return optional<string>{}; },
    .earlier = synod::simulation::workload::release{.machine = counter_machine(), .next = next_command}};
  is<size_t>(workload.max_command_bytes);
  is<synod::simulation::workload>(synod::simulation::examples(counter_machine(), add{1, {}}, total{}));
  is<int>(synod::simulation::run_simulator(known, argc, argv), synod::simulation::run_simulator(known, workload, argc, argv),
          synod::simulation::run_simulator(counter_machine(), workload, argc, argv));
}

} // namespace stable_names

int main() {}
