// The program of `tests/soak/run --embedded`: lists of unique items, in memory or in SQLite.
// Usage: soak-node OPTION ...               a node, with `run_program`
//        soak-node in-code NAME DIRECTORY SECRET SETTINGS [NAME ADDRESS ROLES] ...     a node without a cluster file
//        soak-node client CLUSTER-FILE      a process that is no member
// Standard input is a socket. Each line "ID GROUP COMMAND KEY WORD NUMBER" starts a call, whose answer is "ID OUTCOME TEXT".
// These variables of the environment select the program:
//   MACHINE           "typed", "blocking" or "sqlite"
//   RELEASE           the newest version of the state machine
//   HAS_READERS       parallel queries
//   HAS_OWN_HANDLER   the program handles crashes itself
//   IS_SMALL_HOST     a write with the flaw "needs-large-host" dies, as if the kernel had killed it for lack of memory
#include <synod/role.hpp>
#include <synod/sqlite.hpp>
#include <synod/synod.hpp>

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <unistd.h>

#include <condition_variable>
#include <csignal>
#include <iostream>
#include <mutex>
#include <sstream>
#include <thread>

namespace {

using namespace std::chrono_literals;

struct setup {};
/// Returns the item's position. A flaw takes effect after the item was added.
struct append {
  std::string key, item, flaw, padding;
};
/// Returns the items with spaces between them. With SQLite, the query first counts `steps` rows.
struct items {
  std::string key;
  int64_t steps;
};

struct long_query {
  int64_t seconds;

  int64_t run() const {
    for (auto end = std::chrono::steady_clock::now() + std::chrono::seconds{seconds}; std::chrono::steady_clock::now() < end;) {
      std::this_thread::sleep_for(1ms);
      synod::step::pause();
    }
    return seconds;
  }
};

void suffer(const std::string& flaw) {
  if (flaw == "segfault")
    std::raise(SIGSEGV);
  if (flaw == "abort")
    std::abort();
  if (flaw == "kill" || (flaw == "needs-large-host" && std::getenv("IS_SMALL_HOST")))
    std::raise(SIGKILL);
  while (flaw == "endless")
    std::this_thread::sleep_for(1s);
}

std::string joined(const std::vector<std::string>& all) {
  std::string text;
  for (auto& item : all)
    text += item + " ";
  return text;
}

struct in_memory {
  std::map<std::string, std::vector<std::string>> lists;
  int64_t versions = 0; // Replicas differ if they change their version at different slots.

  void apply(const setup&) {}
  int64_t apply(const append& x, synod::step& at) {
    lists[x.key].push_back(x.item);
    versions += at.version;
    suffer(x.flaw);
    return std::ssize(lists[x.key]);
  }
  std::string query(const items& x) const { return lists.contains(x.key) ? joined(lists.at(x.key)) : ""; }
  int64_t query(const long_query& x) const { return x.run(); }
};

/// Triggers, FTS5 and RETURNING depend on what a connection has compiled before.
struct on_disk : synod::sqlite::database {
  void apply(const setup&) {
    execute("CREATE TABLE items(id INTEGER PRIMARY KEY, key TEXT, position INTEGER, item TEXT, version INTEGER);"
            "CREATE UNIQUE INDEX by_key ON items(key, position);"
            "CREATE VIRTUAL TABLE words USING fts5(item, content=items, content_rowid=id);"
            "CREATE TRIGGER indexed AFTER INSERT ON items BEGIN INSERT INTO words(rowid, item) VALUES(new.id, new.item); END;"
            "INSERT INTO items(key, position, item) VALUES('setup', 1, 'first')");
  }
  int64_t apply(const append& x, synod::step& at) {
    auto position = row<int64_t>("INSERT INTO items(key, position, item, version) "
                                 "VALUES(?1, (SELECT count(*) + 1 FROM items WHERE key = ?1), ?2, ?3) RETURNING position",
                                 x.key, x.item, int64_t{at.version});
    if (x.flaw == "runaway")
      execute(
        "UPDATE items SET version = (WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n)");
    suffer(x.flaw);
    return position.value();
  }
  int64_t query(const long_query& x) const { return x.run(); }
  std::string query(const items& x) const {
    row<int64_t>("WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n LIMIT ?) SELECT count(*) FROM n", x.steps);
    return joined(rows<std::string>("SELECT item FROM items WHERE key = ? ORDER BY position", x.key));
  }
};

std::string variable(const char* name) {
  auto* value = std::getenv(name);
  return value ? value : throw std::invalid_argument{std::string{"the environment lacks "} + name};
}

template <class State>
synod::machine<State> described() {
  return synod::machine<State>("lists")
    .template command<setup>("setup")
    .template command<append>("append")
    .template command<items>("items")
    .template command<long_query>("long-query")
    .version(static_cast<uint16_t>(std::stoi(variable("RELEASE"))));
}

void send_answer(const std::string& id, const std::function<std::string()>& result) {
  std::string line;
  try {
    line = "done " + result();
  } catch (const synod::command_interrupted& why) {
    line = std::string{"interrupted "} + why.what();
  } catch (const synod::not_performed& why) {
    line = std::string{"not-performed "} + why.what();
  } catch (const synod::outcome_unknown& why) {
    line = std::string{"unknown "} + why.what();
  } catch (const synod::error& why) {
    line = std::string{"error "} + why.what();
  }
  std::ranges::replace(line, '\n', ' ');
  line = id + " " + line + "\n";
  static std::mutex mutex; // Each group has its own thread.
  std::lock_guard guard{mutex};
  if (::write(STDIN_FILENO, line.data(), line.size()) != std::ssize(line))
    std::_Exit(3);
}

/// `roles` has commas between its names.
synod::cluster_node node_of(std::string name, std::string address, const std::string& roles) {
  synod::cluster_node listed{std::move(name), std::move(address), {}};
  std::istringstream list{roles};
  for (std::string role; std::getline(list, role, ',');)
    listed.roles.push_back(role);
  return listed;
}

/// The nodes of this process, by group. The thread that reads the calls outlives them.
template <class State>
struct own_nodes {
  std::mutex mutex;
  std::map<unsigned, const synod::node<State>*> by_group;

  /// Runs `use` with the group's node, or refuses the call.
  void with(unsigned group, const std::string& id, const auto& use) {
    std::lock_guard guard{mutex};
    if (by_group.contains(group))
      use(*by_group[group]);
    else
      send_answer(id, []() -> std::string { throw synod::not_performed{"this process has no node of the group"}; });
  }
};

std::string operate(const synod::basic_node& node, const std::string& command, const std::string& name, const std::string& word) {
  if (command == "add-node") // `word` is ADDRESS/ROLES.
    return node.add_node(node_of(name, word.substr(0, word.find('/')), word.substr(word.find('/') + 1)));
  return command == "remove-node" ? node.remove_node(name) : node.bootstrap();
}

template <class State>
void serve_calls(const std::function<synod::typed_client<State>(unsigned)>& client_of, own_nodes<State>& nodes) {
  for (std::string line; std::getline(std::cin, line);) {
    std::string id, command, key, word;
    unsigned group = 0;
    int64_t number = 0;
    std::istringstream{line} >> id >> group >> command >> key >> word >> number;
    auto client = client_of(group);
    if (command == "setup") {
      client.call(setup{}, synod::no_timeout).then([id](auto& x) { send_answer(id, [&] { return x.get(), ""; }); });
    } else if (command == "items") {
      client.call(items{key, number}, 10s).then([id](auto& x) { send_answer(id, [&] { return x.get(); }); });
    } else if (command == "long-query") {
      client.call(long_query{number}, 1min).then([id](auto& x) { send_answer(id, [&] { return x.get(), ""; }); });
    } else if (command == "local-items") {
      nodes.with(group, id, [&](auto& node) {
        node.read_local(items{key, number}).then([id](auto& x) {
          send_answer(id, [&] { return std::to_string(x.get().age.count()) + " " + x.get().value; });
        });
      });
    } else if (command == "bootstrap" || command.ends_with("-node")) {
      nodes.with(group, id, [&](auto& node) { // Only with in-code, whose node is never destroyed.
        std::thread{[=, &node] { send_answer(id, [&] { return operate(node, command, key, word); }); }}.detach();
      });
    } else { // Any other command names the flaw of a write.
      const append write{key, word, command, std::string(static_cast<size_t>(number), 'x')};
      auto result = command == "sound" ? client.call(write, 10s) : client.call(write, synod::no_timeout);
      result.then([id](auto& x) { send_answer(id, [&] { return std::to_string(x.get()); }); });
    }
  }
}

template <class State>
[[noreturn]] void run_without_file(const synod::machine<State>& machine, std::span<char*> words, own_nodes<State>& nodes) {
  synod::node_options options;
  options.name = words[0];
  options.data_directory = words[1];
  options.cluster = synod::cluster_options{"test", {}, {words[2]}, words[3]};
  for (size_t i = 4; i + 2 < words.size(); i += 3)
    options.cluster->nodes.push_back(node_of(words[i], words[i + 1], words[i + 2]));
  options.logger = spdlog::stderr_logger_mt(options.name);
  options.handles_crashes = true;
  sigset_t stop_signals;
  sigemptyset(&stop_signals);
  sigaddset(&stop_signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &stop_signals, nullptr);
  synod::node node{synod::with_relay(), machine, options};
  nodes.by_group[0] = &node;
  std::thread{[&] { serve_calls<State>([&](unsigned) { return node.client(); }, nodes); }}.detach();
  std::thread{[&] {
    int received = 0;
    sigwait(&stop_signals, &received);
    node.stop();
  }}.detach();
  node.wait();
  node.stop();
  std::_Exit(0); // The other threads still use the node.
}

template <class State>
int run(const synod::machine<State>& machine, int argc, char** argv) {
  auto& nodes = *new own_nodes<State>; // A detached thread uses it during the exit.
  if (argc > 6 && argv[1] == std::string_view{"in-code"})
    run_without_file(machine, {argv + 2, argv + argc}, nodes);
  if (argc == 3 && argv[1] == std::string_view{"client"}) {
    auto clients = synod::connect_groups(argv[2], machine, {.timeout = 5min});
    serve_calls<State>([&](unsigned group) { return clients[group]; }, nodes);
    return 0;
  }
  return synod::run_program(synod::with_relay(), machine, argc, argv, [&](auto& node, const std::stop_token& stop) {
    for (auto group : node.hosted_groups())
      nodes.by_group[group] = &node.group(group);
    std::thread{[&nodes, clients = node.clients()] {
      serve_calls<State>([&](unsigned group) { return clients[group]; }, nodes);
    }}.detach();
    std::unique_lock guard{nodes.mutex};
    std::condition_variable_any{}.wait(guard, stop, [] { return false; });
    nodes.by_group.clear();
  });
}

} // namespace

int main(int argc, char** argv) try {
  if (std::getenv("HAS_OWN_HANDLER"))
    for (auto number : {SIGSEGV, SIGABRT})
      std::signal(number, [](int) { std::_Exit(9); });
  if (variable("MACHINE") == "sqlite")
    return run(described<on_disk>().parallel_queries(std::getenv("HAS_READERS") ? 2 : 0), argc, argv);
  return run(variable("MACHINE") == "blocking" ? described<in_memory>().may_block() : described<in_memory>(), argc, argv);
} catch (const synod::start_error& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return why.is_bad_input() ? 2 : 1;
} catch (const std::exception& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return 2;
}
