// The program of `tests/soak/run --embedded`: lists of unique items, in memory or in SQLite.
// Usage: soak-node OPTION ...               a node, with `run_program`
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

#include <unistd.h>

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

template <class State>
void serve_calls(const synod::group_clients<State>& clients) {
  for (std::string line; std::getline(std::cin, line);) {
    std::string id, command, key, word;
    unsigned group = 0;
    int64_t number = 0;
    std::istringstream{line} >> id >> group >> command >> key >> word >> number;
    auto client = clients[group];
    if (command == "setup") {
      client.call(setup{}, synod::no_timeout).then([id](auto& x) { send_answer(id, [&] { return x.get(), ""; }); });
    } else if (command == "items") {
      client.call(items{key, number}, 10s).then([id](auto& x) { send_answer(id, [&] { return x.get(); }); });
    } else { // Any other command names the flaw of a write.
      const append write{key, word, command, std::string(static_cast<size_t>(number), 'x')};
      auto result = command == "sound" ? client.call(write, 10s) : client.call(write, synod::no_timeout);
      result.then([id](auto& x) { send_answer(id, [&] { return std::to_string(x.get()); }); });
    }
  }
}

template <class State>
int run(const synod::machine<State>& machine, int argc, char** argv) {
  if (argc == 3 && argv[1] == std::string_view{"client"}) {
    serve_calls(synod::connect_groups(argv[2], machine, {.timeout = 5min}));
    return 0;
  }
  return synod::run_program(synod::with_relay(), machine, argc, argv, [](auto& node, const std::stop_token&) {
    std::thread{[clients = node.clients()] { serve_calls(clients); }}.detach();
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
} catch (const std::exception& why) {
  std::cerr << "error: " << why.what() << std::endl;
  return 2;
}
