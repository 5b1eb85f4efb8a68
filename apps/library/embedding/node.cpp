#include "synod/apps/library/embedding/node.hpp"

#include "synod/actors/node/config/groups.hpp"
#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/hosting/system_random.hpp"
#include "synod/actors/role/running/crash_report.hpp"
#include "synod/apps/library/command_line/command_line.hpp"
#include "synod/apps/library/command_line/program_options.hpp"
#include "synod/apps/library/command_line/terminal_progress.hpp"
#include "synod/apps/library/embedding/administration.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"
#include "synod/apps/library/embedding/hosting.hpp"
#include "synod/apps/library/logging/logging.hpp"
#include "synod/apps/library/restore/surviving_databases.hpp"
#include "synod/apps/library/start_errors.hpp"

#include <spdlog/fmt/ranges.h>

#include <iostream>
#include <ranges>

namespace synod {

namespace {

/// Returns the exit status.
int export_state(const registry& known, const cluster& config, const std::filesystem::path& directory) try {
  local_disk files;
  terminal_progress shown;
  directory_lock lock;
  const restore_tools tools{known, files, system_random, [&](auto& label) { return shown.of(label); },
                            [&](auto& locked) { return lock.acquire(locked); }};
  auto written = export_database(tools, config, directory);
  shown.clear();
  std::cout << written.string() << ": has the state of the database; any restore can now read this directory" << std::endl;
  return exit_status::clean;
} catch (const start_error& why) {
  return report_error(why);
}

std::shared_ptr<process> process_for(const program_registry& program, node_options& options) {
  check_may_wait("the constructor of a node");
  options = with_absolute_paths(std::move(options));
  auto config = group_of_node(cluster_of(program, options), options.name, options.group);
  return std::make_shared<process>(program, std::move(config), process_options_of(options));
}

void check_port(const process& host) {
  if (!host.connects())
    throw not_performed{"a node without `cluster` or `config_file` has no port for other nodes"};
}

} // namespace

node_options node_options::parse(int argc, char** argv) {
  node_program_options given;
  if (auto problem = parse_embedding_options(given, argc, argv))
    std::exit(report_error(problem));
  auto options = node_options_of(given);
  if (!given.log_level.empty() || given.log_json)
    options.logger = make_logger(given.node, given.log_level.empty() ? "info" : given.log_level, given.log_json);
  return options;
}

std::string to_string(const node_status& status) {
  auto members = status.members | std::views::transform(&node_status::member::name);
  auto codes = status.problems | std::views::transform(&node_status::problem::code);
  return fmt::format("{}, leader {}, slot {}, members {}, problems: {}{}",
                     status.is_ready_for_writes ? "ready" : "not ready (" + status.why_not_ready + ")",
                     status.leader.value_or("none"), status.slot, fmt::join(members, " "), fmt::join(codes, " "),
                     codes.empty() ? "none" : "");
}

node_status basic_member::status() const {
  return administration::status(*process_, name_);
}

std::string basic_member::metrics() const {
  return administration::metrics(*process_, name_);
}

std::string basic_member::lead() const {
  return administration::lead(*process_, name_);
}

void basic_member::backup(const std::filesystem::path& file) const {
  administration::backup(*process_, name_, file);
}

std::string basic_member::raise_version() const {
  return administration::raise_version(*process_, name_);
}

std::string basic_member::release_engine() const {
  return administration::release_engine(*process_, name_);
}

std::shared_ptr<call_backend> basic_member::backend() const {
  return process_->queue_of(name_);
}

std::shared_ptr<call_backend> basic_member::local_backend() const {
  return process_->queue_of(name_)->local_reads();
}

std::shared_ptr<const basic_machine> basic_member::described() const {
  return process_->program().described;
}

basic_node::basic_node(const registry* known, const basic_machine* described, node_options options)
  : basic_node{process_for({known, described}, options), options} {}

basic_node::basic_node(const std::shared_ptr<process>& host, const node_options& options)
  : basic_member{host, host->connects() ? options.name : host->config().nodes.front().name}, secret_file_{options.secret_file} {
  auto directory = directory_of(host->config(), options.data_directory);
  if (options.exports_state)
    std::_Exit(export_state(host->program().known, host->config(), directory));
  if (options.handles_crashes)
    report_crashing_commands();
  host->start([&](const std::string&) { return directory; });
}

basic_node::~basic_node() {
  if (is_owner_)
    process_->stop_at_end();
}

std::shared_ptr<call_state> basic_node::start_operation(std::function<void(const basic_node&)> operation) const {
  auto state = std::make_shared<call_state>();
  auto run = [state, shared = static_cast<const basic_member&>(*this), file = secret_file_, operation = std::move(operation)] {
    std::exception_ptr failure;
    try {
      operation(basic_node{shared, file});
    } catch (...) {
      failure = std::current_exception();
    }
    failure ? state->fail(failure) : state->succeed({});
  };
  try {
    process_->run_in_background(std::move(run));
  } catch (const not_performed&) {
    state->fail(std::current_exception());
  }
  return state;
}

void basic_node::wait() const {
  auto kept = process_; // Another thread may destroy the node as soon as it has stopped.
  kept->wait();
}

void basic_node::stop() {
  auto kept = process_;
  kept->stop();
}

std::string basic_node::apply() const try {
  auto& config = process_->config();
  if (config.path.empty())
    throw not_performed{"this node has no cluster file; use add_node()"};
  auto file = read_cluster_file(process_->program(), config.path, secret_file_);
  return administration::apply(*process_, name_, value_or_throw(select_group(file, config.group)));
} catch (const start_error& why) {
  throw not_performed{why.what()};
}

std::string basic_node::bootstrap() const {
  if (!process_->connects())
    throw not_performed{"a node without `cluster` or `config_file` creates its cluster by itself"};
  if (process_->config().group) // An empty group of a used cluster must not start without its keys.
    throw not_performed{"a cluster with groups needs synod-ctl init, which checks all groups"};
  return administration::bootstrap(*process_, name_);
}

std::string basic_node::add_node(const cluster_node& added) const {
  check_port(*process_);
  return administration::add_node(*process_, name_, added);
}

std::vector<node_status::problem> basic_node::cluster_problems() const {
  return administration::cluster_problems(*process_, name_);
}

std::optional<std::string> basic_node::why_not_stop() const {
  return administration::why_not_stop(*process_, name_);
}

comparison_report basic_node::compare_states() const {
  check_port(*process_);
  return administration::compare_states(*process_);
}

std::string basic_node::step_down() const {
  check_port(*process_);
  return administration::step_down(*process_, name_);
}

void basic_node::set_secrets(const std::vector<std::string>& secrets) const {
  process_->set_secrets(secrets);
}

std::string basic_node::remove_node(const std::string& name) const {
  return administration::remove_node(*process_, name_, name);
}

} // namespace synod
