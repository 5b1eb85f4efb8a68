#include "synod/apps/sqlite/dump.hpp"

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"
#include "synod/apps/sqlite/statistics.hpp"
#include "synod/apps/sqlite/tables.hpp"

#include <spdlog/fmt/fmt.h>
#include <xxhash.h>

#include <bit>

namespace synod::sqlite {

namespace {

constexpr std::string_view first_line = "Synod's dump of SQLite, format 1\n";
constexpr const char* counters_table = "sqlite_sequence";
constexpr auto& chunk_bytes = shrinkable<"sqlite: bytes of a chunk", snapshot_chunk_bytes, 64>();

/// Starts each item of a dump.
enum item : uint8_t {
  schema_item,  ///< the SQL text
  table_item,   ///< the name of the table to which the following rows belong
  row_item,     ///< the number of values, and each one with the index of its type in `value_view`
  virtual_item, ///< the name and the SQL text of a virtual table
  header_item,  ///< an index of `header_fields`, and the field's value, unless that is 0
};

constexpr const char* header_fields[] = {"user_version", "application_id"};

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
  explicit dump_loader(const connection& to) : to_{to} {}

  void load(std::string_view chunk) {
    for (encoding::reader from{chunk}; !from.rest().empty();)
      switch (from.number(header_item)) {
        case schema_item:
          compile_definition(from.text()).run();
          break;
        case table_item:
          start_table(std::string{from.text()});
          break;
        case row_item:
          insert(from);
          break;
        case virtual_item:
          add_virtual_table(from);
          break;
        default:
          set_header_field(from);
      }
  }

private:
  /// A backup comes from outside, so it must not run any other statement, nor a CREATE TABLE AS.
  statement compile_definition(std::string_view text, bool is_virtual = false) const {
    const tokens sql{text};
    auto is_ordinary = sql[1].is_any({"index", "unique", "view", "trigger"}) || (sql[1].is("table") && sql[3].is("("));
    if (!sql[0].is("create") || !(is_virtual ? sql[1].is("virtual") : is_ordinary))
      throw decode_error{"the schema has a statement that is no definition"};
    return to_.prepare(std::string{text});
  }

  /// Running the statement would also create the shadow tables.
  void add_virtual_table(encoding::reader& from) const {
    auto name = from.text();
    auto sql = from.text();
    compile_definition(sql, true);
    to_.configure(SQLITE_DBCONFIG_WRITABLE_SCHEMA, true);
    to_.prepare("INSERT INTO main.sqlite_schema VALUES('table', ?1, ?1, 0, ?2)").run(internal::views_of(name, sql));
    to_.configure(SQLITE_DBCONFIG_WRITABLE_SCHEMA, false);
  }

  void set_header_field(encoding::reader& from) const {
    auto* name = header_fields[from.number(std::size(header_fields) - 1)];
    int32_t number = 0;
    encoding::read(from, number);
    to_.execute(fmt::format("PRAGMA {} = {}", name, number));
  }

  void start_table(const std::string& name) {
    if (name == counters_table) // SQLite creates this table with the first counter, and keeps it when all are dropped.
      to_.execute(fmt::format("CREATE TABLE {0}_counter(id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE {0}_counter;"
                              "DELETE FROM {1}",
                              reserved_prefix, counters_table));
    if (name == statistics_table)
      create_statistics(to_);
    table_ = name;
    insert_.reset();
  }

  void insert(encoding::reader& from) {
    row_.resize(from.size());
    if (!insert_) // Release 0.10.0 allowed tables for which no INSERT compiles.
      insert_ = to_.prepare(copy_of(to_, table_).insert);
    if (std::ssize(row_) != sqlite3_bind_parameter_count(insert_->get()))
      throw decode_error{"a row does not match its table"};
    for (auto& one : row_)
      one = read_dumped_value(from);
    insert_->run(row_);
  }

  const connection& to_;
  std::string table_;
  std::optional<statement> insert_;
  std::vector<value_view> row_;
};

class export_source final : public snapshot_source {
public:
  export_source(const std::filesystem::path& file, file_system::fault_handler on_failure)
    : on_failure_{std::move(on_failure)},
      files_{file.parent_path(), on_failure_},
      connection_{file, SQLITE_OPEN_READONLY, files_.name()} {
    XXH3_64bits_reset(hash_.get());
    ignore_missing_collations(connection_);
    connection_.execute("BEGIN");
    dump_.emplace(connection_);
  }

  output next() override try {
    auto bytes = dump_->next();
    XXH3_64bits_update(hash_.get(), bytes.data(), bytes.size());
    return bytes.empty() ? output{end{}} : output{bytes};
  } catch (const native_error& error) {
    on_failure_(error.as_failure());
    throw;
  }
  uint64_t digest() const override { return XXH3_64bits_digest(hash_.get()); }

private:
  file_system::fault_handler on_failure_;
  file_system files_;
  connection connection_;
  std::optional<dump_reader> dump_;
  std::unique_ptr<XXH3_state_t, decltype(&XXH3_freeState)> hash_{XXH3_createState(), XXH3_freeState};
};

} // namespace

bool starts_dump(std::string_view chunk) {
  return chunk.starts_with(first_line);
}

std::vector<schema_entry> dumped_entries(const connection& from) {
  return from.rows<schema_entry>(
    fmt::format("SELECT type, name, tbl_name, sql FROM main.sqlite_schema WHERE sql IS NOT NULL AND name "
                "!= '{}_mark' AND name NOT GLOB 'sqlite_stat[2-9]' ORDER BY name = '{}', rowid",
                reserved_prefix, counters_table));
}

dump_reader::dump_reader(const connection& from) : from_{from}, entries_{dumped_entries(from)} {
  std::ranges::reverse(entries_);
}

void dump_reader::add_header() {
  chunk_.bytes = first_line;
  for (size_t index = 0; index < std::size(header_fields); ++index)
    if (auto number = from_.number(std::string{"PRAGMA "} + header_fields[index])) {
      chunk_.number(header_item);
      chunk_.number(index);
      encoding::write(chunk_, number);
    }
}

std::string_view dump_reader::next() {
  chunk_.bytes.clear();
  if (!std::exchange(has_started_, true))
    add_header();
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
  if (entry.is_virtual()) {
    chunk_.number(virtual_item);
    chunk_.text(entry.name);
    chunk_.text(entry.sql);
    return true;
  }
  if (entry.name != counters_table && entry.name != statistics_table) {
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

std::unique_ptr<snapshot_source> export_file(const std::filesystem::path& file, file_system::fault_handler on_failure) {
  return std::make_unique<export_source>(file, std::move(on_failure));
}

void load_dump(const std::filesystem::path& file, const database_options& options, const std::function<std::string()>& read) {
  auto chunk = read();
  if (!starts_dump(chunk))
    throw decode_error{"the snapshot is not that of an SQLite database"};
  file_system files{file.parent_path()};
  const connection to{file, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, files.name()};
  files.committed_pages = to.number("PRAGMA page_count");
  add_functions(to, options);
  // The rows already have the effects of triggers and foreign keys.
  for (auto option : {SQLITE_DBCONFIG_DEFENSIVE, SQLITE_DBCONFIG_ENABLE_TRIGGER, SQLITE_DBCONFIG_ENABLE_FKEY})
    to.configure(option, false);
  // Without secure_delete, a page that is freed again would stay a hole in the file, without a checksum.
  to.execute(fmt::format("PRAGMA cache_size = -{}; PRAGMA ignore_check_constraints = ON; PRAGMA journal_mode = OFF;"
                         "PRAGMA secure_delete = ON; PRAGMA synchronous = FULL; BEGIN",
                         options.cache_bytes >> 10));
  dump_loader loader{to};
  loader.load(std::string_view{chunk}.substr(first_line.size()));
  while (!(chunk = read()).empty())
    loader.load(chunk);
  to.execute("COMMIT");
}

} // namespace synod::sqlite
