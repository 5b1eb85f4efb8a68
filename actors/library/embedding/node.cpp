#include "synod/actors/library/embedding/node.hpp"

#include "synod/actors/library/embedding/embedding.hpp"
#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/process/join.hpp"
#include "synod/actors/node/process/logging.hpp"
#include "synod/actors/node/process/program_options.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/error_text.hpp"

#include <random>

namespace synod {

namespace {

constexpr std::chrono::seconds join_warning_interval{10};

cluster cluster_of(const embedding& host, const node_options& options) {
  if (options.data_directory.empty())
    throw start_error{"node_options::data_directory is empty: a node needs a directory for its durable state", true};
  if (options.config_file.empty()) {
    auto alone = host.without_ports(1, {}, {});
    alone.nodes.front().name = options.name.empty() ? "a" : options.name;
    return alone;
  }
  auto config = host.read(options.config_file, options.secret_file);
  if (config.find(options.name))
    return config;
  std::string names;
  for (auto& node : config.nodes)
    names += (names.empty() ? "" : ", ") + node.name;
  throw start_error{"unknown node '" + options.name + "': " + options.config_file.string() + " has " + names, true};
}

/// Waits until a member answers.
caf::expected<message<schema::Hello>> wait_to_join(const embedding& host, const cluster& file, const std::string& name) {
  std::map<std::string, std::chrono::steady_clock::time_point> next_warnings; // by member
  return wait_for_hello(file, name, [&](const node_description& member, const std::string& why) {
    auto text = fmt::format("waiting to join: cannot reach node {} at {}: {}", member.name, to_string(member.address), why);
    if (host.hooks().on_waiting)
      host.hooks().on_waiting(text);
    if (auto now = std::chrono::steady_clock::now(); now >= next_warnings[member.name]) {
      next_warnings[member.name] = now + join_warning_interval;
      text += "; peer=" + member.name;
      host.hooks().warn ? host.hooks().warn(text) : host.log_of(name)->warn("{}", text);
    }
  });
}

/// Reads the data directory. A node that joins then waits for a member.
caf::error prepare(const embedding& host, startup& start, bool joins) {
  local_disk files;
  if (auto problem = start.load(files, joins))
    return problem;
  if (start.members().has_left())
    return invalid_input(removed_node_error(start.self().name, start.path()));
  if (!start.must_join())
    return caf::none;
  auto hello = wait_to_join(host, *start.config(), start.self().name);
  return hello ? start.join(**hello, std::random_device{}()) : hello.error();
}

} // namespace

node_options node_options::parse(int argc, char** argv) {
  node_program_options given;
  if (auto problem = parse_embedding_options(given, argc, argv))
    std::exit(report_error(problem));
  node_options options{{}, given.config_file, given.node, given.data_directory, given.secret_file, given.joins};
  if (!given.log_level.empty() || given.log_json)
    options.logger = make_logger(given.node, given.log_level.empty() ? "info" : given.log_level, given.log_json);
  return options;
}

std::string basic_member::raise_version() const {
  return process_->raise_version(name_);
}

std::shared_ptr<call_backend> basic_member::backend() const {
  return process_->queue_of(name_);
}

std::shared_ptr<const basic_machine> basic_member::described() const {
  return process_->described();
}

basic_node::basic_node(const registry* known, const basic_machine* described, node_options options, const program_hooks* hooks)
  : basic_member{std::make_shared<embedding>(known, described, options, hooks), options.name} {
  check_may_wait("the constructor of a node");
  if (!hooks) // The program may change its working directory later.
    for (auto* path : {&options.config_file, &options.data_directory, &options.secret_file})
      *path = absolute_or_empty(*path);
  auto config = cluster_of(*process_, options);
  auto connects = !options.config_file.empty();
  if (!connects)
    name_ = config.nodes.front().name;
  if (hooks && hooks->adjust)
    hooks->adjust(config);
  startup start{std::make_shared<const cluster>(std::move(config)), name_, options.data_directory};
  process_->start(start.config(), [&](process& running) {
    // Health checks are answered during a long start. `start` tries again and reports a failure, after it has checked that no
    // other process runs as this node.
    if (auto where = start.self().http)
      std::ignore = running.open_http(*where, {name_}, true);
    if (auto problem = prepare(*process_, start, options.joins))
      return invalid_input(text_of(problem));
    auto problem = running.start(std::move(start), connects);
    return problem ? problem : running.publish();
  });
}

basic_node::~basic_node() {
  process_->stop_at_end();
}

void basic_node::wait() const {
  auto kept = process_; // Another thread may destroy the node as soon as it has stopped.
  kept->wait();
}

void basic_node::stop() {
  auto kept = process_;
  kept->stop();
}

} // namespace synod
