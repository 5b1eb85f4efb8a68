// tenants: a service whose tenants are divided among groups.
#include "tenants.hpp"

#include <condition_variable>
#include <iostream>
#include <sstream>

namespace {

using clients = synod::group_clients<tenants::notebook>;

constexpr auto* usage = R"(usage: tenants dev [DIRECTORY]      runs four groups in this process, and reads commands
       tenants node OPTION ...      runs the groups of one node; `tenants node --help` lists the options
       tenants client CLUSTER-FILE  reads commands for a running cluster
commands, one in each line of standard input:
  create, add TENANT TEXT, latest TENANT, group TENANT, count, delete-foreign
)";

int64_t count_notes(const clients& service) {
  int64_t sum = 0; // Each group answers at another moment.
  for (auto& group : service.all())
    sum += group.call(tenants::count_notes{}).get();
  return sum;
}

void perform(const clients& service, const std::string& command, const std::string& tenant, const std::string& text) {
  if (command == "create") {
    for (auto& group : service.all())
      group.call(tenants::create_tables{}).get();
  } else if (command == "add" && !text.empty()) {
    service.of(tenant).call(tenants::add_note{tenant, text}).get();
  } else if (command == "latest" && !tenant.empty()) {
    for (auto& note : service.of(tenant).call(tenants::latest_notes{tenant}).get())
      std::cout << note << std::endl;
  } else if (command == "group" && !tenant.empty()) {
    std::cout << synod::group_of_key(tenant, service.size()) << std::endl;
  } else if (command == "count") {
    std::cout << count_notes(service) << std::endl;
  } else if (command == "delete-foreign") {
    for (auto& group : service.all())
      for (std::optional<int64_t> id = 0; id;)
        id = group.call(tenants::delete_foreign{*id}).get();
  } else if (!command.empty()) {
    throw synod::not_performed{"unknown or incomplete command; see tenants --help"};
  }
}

/// Continues after an error, because the other groups may still serve. Returns the exit status.
int read_commands(const clients& service) {
  auto status = 0;
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words{line};
    std::string command, tenant, text;
    std::getline(words >> command >> tenant >> std::ws, text);
    try {
      perform(service, command, tenant, text);
    } catch (const synod::error& why) {
      std::cerr << "error: " << line << ": " << why.what() << std::endl;
      status = 1;
    }
  }
  return status;
}

/// Prints the number of notes each minute. A real server would instead pass its users' requests to `node.clients()`.
void report_size(synod::node_groups<tenants::notebook>& node, const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock{mutex};
  std::condition_variable_any timer;
  while (!timer.wait_for(lock, stop, std::chrono::minutes{1}, [&] { return stop.stop_requested(); }))
    try {
      auto notes = count_notes(node.clients());
      std::cout << "notes=" << notes << std::endl;
    } catch (const synod::error& why) {
      std::cerr << "cannot count the notes: " << why.what() << std::endl;
    }
}

} // namespace

int main(int argc, char** argv) try {
  const std::string_view mode = argc > 1 ? argv[1] : "";
  if (mode == "node")
    return synod::run_program(tenants::machine(), argc - 1, argv + 1, report_size);
  if (mode == "client" && argc == 3)
    return read_commands(synod::connect_groups(argv[2], tenants::machine()));
  if (mode == "dev" && argc <= 3) {
    synod::local_cluster_options options;
    options.data_directory = argc == 3 ? argv[2] : "";
    synod::local_groups groups{tenants::machine(), 4, 3, options};
    return read_commands(groups.clients());
  }
  (mode == "--help" ? std::cout : std::cerr) << usage;
  return mode == "--help" ? 0 : 2;
} catch (const synod::start_error& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return why.is_bad_input() ? 2 : 1;
}
