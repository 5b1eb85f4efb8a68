// A node that also runs the library's loads for apps/compare/wide, which measures the CPU time of this process.
// Usage: wide-node values CLUSTER-FILE OPTION ...     typed calls, within the node and through `connect`
//        wide-node table DATABASE OPTION ...          SQL through the library, and on the plain DATABASE
// The options are those of synod-node. Each line of standard input is "STEPS SIZE SEED LOAD", and is answered with "done".
#include "synod/gateway.hpp"
#include "synod/sqlite.hpp"

#include <sqlite3.h>

#include <algorithm>
#include <iostream>
#include <random>
#include <span>

namespace {

using synod::encoding::decode;
using synod::encoding::encode;

struct item {
  int64_t id;
  std::string name;
  double price;
};
using items = std::vector<item>;
using ids_by_name = std::map<std::string, int64_t>;

// -- Running loads --------------------------------------------------------------------------------------------------------------

/// Performs this many steps with the items.
using load = std::function<void(const items& input, size_t steps)>;
using loads = std::map<std::string, load>;

constexpr size_t max_batch = 100;

items draw_items(size_t size, uint64_t seed) {
  std::mt19937_64 random{seed};
  items drawn;
  for (int64_t id = 0; drawn.size() < size; ++id)
    drawn.emplace_back(id, std::to_string(random() % 1'000'000'000'000), static_cast<double>(random() % 100'000) / 100);
  return drawn;
}

/// Returns how many steps travel together, if each carries all items.
size_t batch_for(const items& input) {
  return std::clamp<size_t>(10'000 / input.size(), 1, max_batch);
}

/// Returns the item of a step. Consecutive steps get distant items.
const item& pick(const items& input, size_t step) {
  return input[step * 7919 % input.size()];
}

/// Starts `batch` calls at a time, and passes their results to `use`.
void pipeline(size_t steps, size_t batch, auto start, auto use) {
  for (size_t step = 0; step < steps;) {
    std::vector<decltype(start(step))> calls;
    while (calls.size() < batch && step < steps)
      calls.push_back(start(step++));
    for (auto& call : calls)
      use(call.get());
  }
}

constexpr auto discard = [](const auto&) {};

void serve(const loads& known) {
  items input;
  uint64_t input_seed = 0;
  size_t steps = 0, size = 0;
  uint64_t seed = 0;
  for (std::string name; std::getline(std::cin >> steps >> size >> seed >> std::ws, name);) {
    if (size != input.size() || seed != input_seed)
      input = draw_items(size, input_seed = seed);
    known.at(name)(input, steps);
    std::cout << "done" << std::endl;
  }
}

// -- Typed calls, each with a twin that carries the bare encoding as one string -------------------------------------------------

struct fill {
  items all;
};
struct read_items {};
struct read_items_bare {};
struct read_map {};
struct read_map_bare {};
struct write_items {};
struct write_items_bare {};
struct read_size {
  items all;
};
struct read_size_bare {
  std::string bytes;
};
struct write_size {
  items all;
};
struct write_size_bare {
  std::string bytes;
};
struct emit_all {};
struct emit_each {};
struct emit_bare {};
struct changed {
  items all;
};
struct changed_bare {
  std::string bytes;
};

struct values {
  items all;
  ids_by_name ids;

  void apply(const fill& x) {
    all = x.all;
    ids.clear();
    for (auto& each : all)
      ids[each.name] = each.id;
  }
  items query(const read_items&) const { return all; }
  std::string query(const read_items_bare&) const { return encode(all); }
  ids_by_name query(const read_map&) const { return ids; }
  std::string query(const read_map_bare&) const { return encode(ids); }
  items apply(const write_items&) { return all; }
  std::string apply(const write_items_bare&) { return encode(all); }
  uint64_t query(const read_size& x) const { return x.all.size(); }
  uint64_t query(const read_size_bare& x) const { return decode<items>(x.bytes).size(); }
  uint64_t apply(const write_size& x) { return x.all.size(); }
  uint64_t apply(const write_size_bare& x) { return decode<items>(x.bytes).size(); }
  uint64_t apply(const emit_all&, synod::step& step) {
    step.emit(changed{all});
    return all.size();
  }
  uint64_t apply(const emit_bare&, synod::step& step) {
    step.emit(changed_bare{encode(all)});
    return all.size();
  }
  uint64_t apply(const emit_each&, synod::step& step) {
    for (auto& each : all)
      step.emit(each);
    return all.size();
  }
};

synod::machine<values> values_machine() {
  return synod::machine<values>("values")
    .command<fill>("fill")
    .command<read_items>("read-items")
    .command<read_items_bare>("read-items-bare")
    .command<read_map>("read-map")
    .command<read_map_bare>("read-map-bare")
    .command<write_items>("write-items")
    .command<write_items_bare>("write-items-bare")
    .command<read_size>("read-size")
    .command<read_size_bare>("read-size-bare")
    .command<write_size>("write-size")
    .command<write_size_bare>("write-size-bare")
    .command<emit_all>("emit-all")
    .command<emit_each>("emit-each")
    .command<emit_bare>("emit-bare")
    .notification<item>()
    .notification<changed>()
    .notification<changed_bare>();
}

/// Returns a load that calls the command from `make`, and passes each result to `use`.
load calling(const synod::typed_client<values>& client, auto make, auto use) {
  return [=](const items& input, size_t steps) {
    pipeline(steps, batch_for(input), [&](size_t) { return client.call(make(input)); }, use);
  };
}

/// Returns a load that calls `Command`, and receives its notifications. `count` returns the number of items in one.
template <class Command, class Notification>
load subscribing(const synod::typed_client<values>& client, auto count) {
  return [=](const items& input, size_t steps) {
    auto subscription = client.subscribe<Notification>();
    for (size_t batch = 0; steps > 0; steps -= batch) {
      batch = std::min(steps, batch_for(input));
      pipeline(batch, batch, [&](size_t) { return client.call(Command{}); }, discard);
      for (size_t received = 0; received < batch * input.size();)
        for (auto& each : subscription.next().get())
          received += count(each.value);
    }
    subscription.close();
  };
}

void add_typed_loads(loads& to, const std::string& prefix, const synod::typed_client<values>& client) {
  auto result = [&](auto command, auto use) { return calling(client, [=](auto&) { return command; }, use); };
  auto argument = [&](auto make) { return calling(client, make, discard); };
  auto decode_items = [](const std::string& bytes) { return decode<items>(bytes).size(); };
  to[prefix + "read-items"] = result(read_items{}, discard);
  to[prefix + "read-items-bare"] = result(read_items_bare{}, decode_items);
  to[prefix + "read-map"] = result(read_map{}, discard);
  to[prefix + "read-map-bare"] = result(read_map_bare{}, [](const std::string& bytes) { return decode<ids_by_name>(bytes); });
  to[prefix + "write-items"] = result(write_items{}, discard);
  to[prefix + "write-items-bare"] = result(write_items_bare{}, decode_items);
  to[prefix + "read-size"] = argument([](auto& input) { return read_size{input}; });
  to[prefix + "read-size-bare"] = argument([](auto& input) { return read_size_bare{encode(input)}; });
  to[prefix + "write-size"] = argument([](auto& input) { return write_size{input}; });
  to[prefix + "write-size-bare"] = argument([](auto& input) { return write_size_bare{encode(input)}; });
  to[prefix + "emit-all"] = subscribing<emit_all, changed>(client, [](auto& x) { return x.all.size(); });
  to[prefix + "emit-each"] = subscribing<emit_each, item>(client, [](auto&) { return size_t{1}; });
  to[prefix + "emit-bare"] = subscribing<emit_bare, changed_bare>(client, [=](auto& x) { return decode_items(x.bytes); });
}

void serve_values(const synod::typed_client<values>& client, const char* cluster_file) {
  loads known{{"fill", [&](const items& input, size_t) { client.call(fill{input}).get(); }}};
  add_typed_loads(known, "node ", client);
  add_typed_loads(known, "connect ", synod::connect(cluster_file, values_machine()));
  serve(known);
}

// -- SQLite ---------------------------------------------------------------------------------------------------------------------

constexpr auto reset_sql = "DROP TABLE IF EXISTS items; CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT, price REAL)";
constexpr auto insert_sql = "INSERT OR REPLACE INTO items VALUES(?, ?, ?)";
constexpr auto select_one_sql = "SELECT id, name, price FROM items WHERE id = ?";
constexpr auto select_all_sql = "SELECT id, name, price FROM items ORDER BY id";

struct reset_table {};
struct insert_all {
  items all;
};
struct select_one {
  int64_t id;
};
struct select_all {};

struct table : synod::sqlite::database {
  void apply(const reset_table&) { execute(reset_sql); }
  int64_t apply(const item& x) { return execute(insert_sql, x.id, x.name, x.price); }
  uint64_t apply(const insert_all& x) {
    for (auto& each : x.all)
      apply(each);
    return x.all.size();
  }
  items query(const select_one& x) const { return rows<item>(select_one_sql, x.id); }
  items query(const select_all&) const { return rows<item>(select_all_sql); }
};

synod::machine<table> table_machine() {
  return synod::machine<table>("table")
    .command<reset_table>("reset-table")
    .command<item>("insert-one")
    .command<insert_all>("insert-all")
    .command<select_one>("select-one")
    .command<select_all>("select-all");
}

/// The same table in SQLite alone, with prepared statements and the library's settings. Throws `std::runtime_error`.
class plain_table {
public:
  explicit plain_table(const char* path) {
    check(sqlite3_open(path, std::out_ptr(database_)));
    execute("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA secure_delete = FAST; PRAGMA cache_size = -"
            + std::to_string(synod::sqlite::database_options{}.cache_bytes >> 10));
    execute(reset_sql);
    check(sqlite3_prepare_v2(database_.get(), insert_sql, -1, std::out_ptr(insert_), nullptr));
    check(sqlite3_prepare_v2(database_.get(), select_one_sql, -1, std::out_ptr(select_one_), nullptr));
    check(sqlite3_prepare_v2(database_.get(), select_all_sql, -1, std::out_ptr(select_all_), nullptr));
  }

  void execute(const std::string& sql) { check(sqlite3_exec(database_.get(), sql.c_str(), nullptr, nullptr, nullptr)); }

  /// Calls `perform` with the number of each step, in transactions of `batch` steps.
  void in_batches(size_t steps, size_t batch, auto perform) {
    for (size_t step = 0; step < steps;) {
      execute("BEGIN");
      for (auto end = std::min(steps, step + batch); step < end; ++step)
        perform(step);
      execute("COMMIT");
    }
  }

  void insert(std::span<const item> all) {
    for (auto& each : all) {
      sqlite3_bind_int64(insert_.get(), 1, each.id);
      sqlite3_bind_text(insert_.get(), 2, each.name.data(), static_cast<int>(each.name.size()), SQLITE_STATIC);
      sqlite3_bind_double(insert_.get(), 3, each.price);
      run(insert_.get());
    }
  }

  items select(int64_t id) {
    sqlite3_bind_int64(select_one_.get(), 1, id);
    return run(select_one_.get());
  }

  items select() { return run(select_all_.get()); }

private:
  template <class Handle, auto Close>
  using owned = std::unique_ptr<Handle, decltype([](Handle* handle) { Close(handle); })>;

  void check(int status) const {
    if (status != SQLITE_OK)
      throw std::runtime_error{std::string{"plain SQLite: "} + sqlite3_errmsg(database_.get())};
  }

  items run(sqlite3_stmt* statement) {
    items rows;
    while (sqlite3_step(statement) == SQLITE_ROW)
      rows.emplace_back(sqlite3_column_int64(statement, 0), reinterpret_cast<const char*>(sqlite3_column_text(statement, 1)),
                        sqlite3_column_double(statement, 2));
    check(sqlite3_reset(statement));
    return rows;
  }

  owned<sqlite3, sqlite3_close> database_;
  owned<sqlite3_stmt, sqlite3_finalize> insert_, select_one_, select_all_;
};

void serve_table(const synod::typed_client<table>& client, const char* plain_path) {
  plain_table plain{plain_path};
  loads known;
  known["fill"] = [&](const items& input, size_t) {
    client.call(reset_table{}).get();
    client.call(insert_all{input}).get();
    plain.execute(reset_sql);
    plain.in_batches(1, 1, [&](size_t) { plain.insert(input); });
  };
  auto add = [&](const std::string& name, auto batch_of, auto make, auto perform) {
    known[name] = [=, &client](const items& input, size_t steps) {
      pipeline(steps, batch_of(input), [&](size_t step) { return client.call(make(input, pick(input, step))); }, discard);
    };
    known[name + "-plain"] = [=, &plain](const items& input, size_t steps) {
      plain.in_batches(steps, batch_of(input), [&](size_t step) { perform(input, pick(input, step)); });
    };
  };
  auto full_batch = [](auto&) { return max_batch; };
  add(
    "select-one", full_batch, [](auto&, auto& one) { return select_one{one.id}; },
    [&](auto&, auto& one) { plain.select(one.id); });
  add("select-all", batch_for, [](auto&, auto&) { return select_all{}; }, [&](auto&, auto&) { plain.select(); });
  add("insert-one", full_batch, [](auto&, auto& one) { return one; }, [&](auto&, auto& one) { plain.insert({&one, 1}); });
  add("insert-all", batch_for, [](auto& all, auto&) { return insert_all{all}; }, [&](auto& all, auto&) { plain.insert(all); });
  serve(known);
}

} // namespace

int main(int argc, char** argv) {
  const std::string_view mode = argc > 2 ? argv[1] : "";
  auto run = [&](const auto& machine, auto serve_client) {
    return synod::run_program(synod::with_gateway(), machine, argc - 2, argv + 2,
                              [&](auto& node, const auto&) { serve_client(node.group(0).client(), argv[2]); });
  };
  if (mode == "values")
    return run(values_machine(), serve_values);
  if (mode == "table")
    return run(table_machine(), serve_table);
  std::cerr << "usage: wide-node values CLUSTER-FILE OPTION ...\n       wide-node table DATABASE OPTION ...\n";
  return 2;
}
