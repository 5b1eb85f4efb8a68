#include "synod/actors/sqlite/dump.hpp"

#include "synod/actors/role/simulator_hooks.hpp"
#include "synod/actors/role/snapshot_source.hpp"
#include "synod/actors/sqlite/tables.hpp"

#include <spdlog/fmt/fmt.h>

#include <bit>

namespace synod::sqlite {

namespace {

constexpr std::string_view first_line = "Synod's dump of SQLite, format 1\n";
constexpr const char* counters_table = "sqlite_sequence";
constexpr auto& chunk_bytes = shrinkable<"sqlite: bytes of a chunk", snapshot_chunk_bytes, 64>();

/// Starts each item of a dump.
enum item : uint8_t {
  schema_item, ///< the SQL text
  table_item,  ///< the name of the table to which the following rows belong
  row_item,    ///< the number of values, and each one with the index of its type in `value_view`
};

void write_value(encoding::writer& to, const value_view& from) {
  to.number(from.index());
  if (auto* integer = std::get_if<int64_t>(&from))
    encoding::write(to, *integer);
  else if (auto* real = std::get_if<double>(&from))
    to.number(std::bit_cast<uint64_t>(*real));
  else if (auto* text = std::get_if<std::string_view>(&from))
    to.text(*text);
  else if (auto* bytes = std::get_if<std::span<const uint8_t>>(&from))
    to.text({reinterpret_cast<const char*>(bytes->data()), bytes->size()});
}

value_view read_dumped_value(encoding::reader& from) {
  switch (from.number(std::variant_size_v<value_view> - 1)) {
    case 0:
      return {};
    case 1: {
      int64_t integer = 0;
      encoding::read(from, integer);
      return integer;
    }
    case 2:
      return std::bit_cast<double>(from.number());
    case 3:
      return from.text();
    default:
      auto bytes = from.text();
      return std::span{reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size()};
  }
}

class dump_loader {
public:
  dump_loader(const connection& to, rules& checks) : to_{to}, rules_{checks} {}

  void load(std::string_view chunk) {
    for (encoding::reader from{chunk}; !from.rest().empty();)
      if (auto kind = from.number(row_item); kind == schema_item)
        create(from.text());
      else if (kind == table_item)
        start_table(std::string{from.text()});
      else
        insert(from);
  }

private:
  /// A backup comes from outside, so its statements get no more rights than a command.
  void create(std::string_view sql) {
    insert_.reset();
    check_text(sql);
    rules::scope checked{rules_};
    to_.prepare(sql).run();
  }

  void start_table(const std::string& name) {
    check_text(quote(name));
    if (name == counters_table) // SQLite creates this table with the first counter, and keeps it when all are dropped.
      to_.execute(fmt::format("CREATE TABLE {0}_counter(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE {0}_counter;"
                              "DELETE FROM {1}",
                              reserved_prefix, counters_table));
    insert_ = to_.prepare(copy_of(to_, name).insert);
  }

  void insert(encoding::reader& from) {
    row_.resize(from.size());
    if (!insert_ || std::ssize(row_) != sqlite3_bind_parameter_count(insert_->get()))
      throw decode_error{"a row does not match its table"};
    for (auto& one : row_)
      one = read_dumped_value(from);
    insert_->run(row_);
  }

  const connection& to_;
  rules& rules_;
  std::optional<statement> insert_;
  std::vector<value_view> row_;
};

} // namespace

dump_reader::dump_reader(const connection& from)
  : from_{from},
    entries_{
      from.rows<schema_entry>(fmt::format("SELECT type, name, sql FROM main.sqlite_schema WHERE sql IS NOT NULL AND name NOT "
                                          "GLOB '{}*' ORDER BY name = '{}' DESC, rowid DESC",
                                          reserved_prefix, counters_table))} {}

std::string_view dump_reader::next() {
  chunk_.bytes = std::exchange(has_started_, true) ? "" : first_line;
  while (chunk_.bytes.size() < chunk_bytes && add_next()) {
  }
  return chunk_.bytes;
}

/// Returns false at the end.
bool dump_reader::add_next() {
  if (auto row = rows_ ? rows_->next() : std::nullopt) {
    chunk_.number(row_item);
    chunk_.number(row->size());
    for (auto& one : *row)
      write_value(chunk_, one);
    return true;
  }
  rows_.reset();
  if (entries_.empty())
    return false;
  auto entry = std::move(entries_.back());
  entries_.pop_back();
  if (entry.name != counters_table) {
    chunk_.number(schema_item);
    chunk_.text(entry.sql);
  }
  if (entry.type == "table") {
    chunk_.number(table_item);
    chunk_.text(entry.name);
    rows_ = from_.prepare(copy_of(from_, entry.name).select);
  }
  return true;
}

void load_dump(const connection& to, rules& checks, const std::function<std::string()>& read) {
  auto chunk = read();
  if (!chunk.starts_with(first_line))
    throw decode_error{"the snapshot is not that of an SQLite database"};
  dump_loader loader{to, checks};
  loader.load(std::string_view{chunk}.substr(first_line.size()));
  while (!(chunk = read()).empty())
    loader.load(chunk);
}

} // namespace synod::sqlite
