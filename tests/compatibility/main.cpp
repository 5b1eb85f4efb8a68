// The program `fixtures`. See README.md.
#include "fixtures.hpp"

#include "../unit/temporary_directory.hpp"

#include "synod/actors/node/config/cluster_file.hpp"
#include "synod/actors/node/storage/verify.hpp"
#include "synod/actors/role/definition.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/machine/key_groups.hpp"
#include "synod/apps/library/roles/checkpointed_file.hpp"
#include "synod/apps/library/roles/export_file.hpp"
#include "synod/apps/library/roles/relay.hpp"
#include "synod/apps/store/with_gateway.hpp"
#include "synod/apps/store/with_store.hpp"

#include <spdlog/fmt/ranges.h>

#include <cctype>
#include <fstream>
#include <iostream>
#include <sstream>

namespace synod::fixtures {

void require(const caf::error& problem) {
  if (problem)
    throw std::runtime_error{text_of(problem)};
}

std::string read_file(const fs::path& path) {
  std::ostringstream bytes;
  if (!(bytes << std::ifstream{path}.rdbuf()))
    throw std::runtime_error{path.string() + " is missing or empty"};
  return bytes.str();
}

void write_file(const fs::path& path, std::string_view bytes) {
  if (!(std::ofstream{path} << bytes << std::flush))
    throw std::runtime_error{"cannot write " + path.string()};
}

std::string printable(std::string_view bytes, size_t max_letters) {
  std::string text;
  for (auto letter : bytes) {
    if (text.size() >= max_letters)
      return fmt::format("{}... #{:016x}", text, hash_for_digest(bytes));
    text += letter >= ' ' && letter <= '~' ? std::string(1, letter) : fmt::format("\\x{:02x}", static_cast<uint8_t>(letter));
  }
  return text;
}

fixture_directory::fixture_directory(fs::path directory)
  : path{std::move(directory)}, known{with_gateway(with_store(with_relay()))} {
  test::temporary_directory etc; // A secret needs permissions that Git does not keep.
  write_file(etc.path() / "secret", std::string(32, 's'));
  fs::permissions(etc.path() / "secret", fs::perms::owner_read);
  config = value_of(parse_cluster(read_file(path / "cluster.conf"), etc.path() / "cluster.conf", known));
}

namespace {

void read_cluster_file(fixture_directory& from) {
  auto text = read_file(from.path / "cluster.conf");
  auto tables = from.config.role_options;
  tables["state-machine"] = from.config.machine_options;
  for (auto& [table, options] : tables)
    for (auto& [name, value] : options.all())
      if (text.find('\n' + name + " = ") != text.npos) // Defaults may change.
        from.results.push_back(fmt::format("option {}.{} => {}", table, name, value));
  for (auto& node : from.config.nodes)
    from.results.push_back(fmt::format("node {} => {} {} {}", node.name, to_string(node.node_port()),
                                       node.port("resp") ? to_string(node.port("resp")->to_bind()) : "-",
                                       fmt::join(node.roles, " ")));
  for (auto& node : from.config.nodes)
    for (auto& port : node.ports)
      from.results.push_back(
        fmt::format("port {}.{} => {} {}", node.name, port.key, to_string(port.address), to_string(port.to_bind())));
}

void verify_nodes(fixture_directory& from, const fs::path& parent) {
  for (auto& node : fs::directory_iterator{from.path / parent})
    verify_data_directory(from.known, from.files, node, [](const finding& found) {
      if (found.is_problem)
        throw std::runtime_error{found.text};
    });
  from.results.push_back(parent.string() + " => intact");
}

fs::path path_of_export(const fixture_directory& of) {
  return export_path(of.path / "export", "exporter", "lines");
}

/// Leaves an export with an unfinished append, as a crash does.
void write_export(fixture_directory& to) {
  checkpointed_file file{to.files, path_of_export(to)};
  require(file.open());
  require(file.append(fmt::format("{:-^300}\n", "longer than the hashed tail"), {7, 2, 0xabcdef}));
  write_file(path_of_export(to), read_file(path_of_export(to)) + "unfinished");
}

/// The unfinished append is removed only if the checkpoint's size and hash match the file.
void read_export(fixture_directory& from) {
  checkpointed_file file{from.files, path_of_export(from)};
  require(file.open());
  from.results.push_back(
    fmt::format("export => {} bytes up to {}", fs::file_size(path_of_export(from)), to_string(file.last_position())));
}

std::vector<std::string> results_of(const fs::path& directory) {
  test::temporary_directory copy; // The disk opens files for writing, and the directory may be read-only.
  fs::copy(directory, copy.path(), fs::copy_options::recursive);
  fixture_directory from{copy.path()};
  read_cluster_file(from);
  perform_log(from);
  for (std::string name : {"snapshot", "backup"}) {
    auto state = read_state(from.tools(), from.path / name, from.config);
    from.results.push_back(name + " => " + describe_state(state));
  }
  verify_nodes(from, "data");
  verify_nodes(from, "database/data");
  read_export(from);
  read_messages(from);
  replay_connection(from);
  read_differences(from);
  return from.results;
}

void write_fixtures(const fs::path& directory, const fs::path& commands) {
  fixture_directory to{directory};
  write_log(to, read_file(commands));
  auto state = perform_log(to);
  write_file(directory / "snapshot", snapshot_bytes(to, state));
  write_export(to);
  write_messages(to);
  write_connection(to);
  write_differences(to);
  write_file(directory / "results.txt", fmt::format("{}\n", fmt::join(results_of(directory), "\n")));
}

/// Prints each recorded result that this build lacks, and returns their number. Further results, such as new fields, are allowed.
size_t count_differences(const fs::path& directory) {
  std::cout << "reading " << directory.string() << std::endl;
  auto results = results_of(directory);
  std::istringstream recorded{read_file(directory / "results.txt")};
  size_t lines = 0, differences = 0;
  for (std::string line; std::getline(recorded, line); ++lines) {
    if (std::ranges::contains(results, line))
      continue;
    ++differences;
    auto subject = line.substr(0, line.find("=>") + 2);
    auto found = std::ranges::find_if(results, [&](auto& result) { return result.starts_with(subject); });
    std::cout << "recorded: " << line << "\n   found: " << (found == results.end() ? "nothing" : *found) << '\n';
  }
  std::cout << differences << " of " << lines << " results differ" << std::endl;
  return differences;
}

void check_key_groups(const fs::path& file) {
  std::istringstream recorded{read_file(file)};
  for (std::string line; std::getline(recorded, line);) {
    auto key = line.substr(line.find('"') + 1, line.size() - line.find('"') - 2);
    auto found =
      fmt::format(R"({} {} {} {} "{}")", hash_slot(key), group_of_key(key, 2), group_of_key(key, 6), group_of_key(key, 64), key);
    if (found != line)
      throw std::runtime_error{fmt::format("{}: recorded {}, but found {}", file.string(), line, found)};
  }
}

void check_releases(const fs::path& parent) {
  check_key_groups(parent / "key-groups.txt");
  size_t releases = 0, differences = 0;
  for (auto& directory : fs::directory_iterator{parent})
    if (std::isdigit(static_cast<unsigned char>(directory.path().filename().string().front()))) {
      ++releases;
      differences += count_differences(directory);
    }
  if (releases == 0)
    throw std::runtime_error{parent.string() + " has no fixtures"};
  if (differences > 0)
    throw std::runtime_error{"this build is incompatible with a release; see tests/compatibility/README.md"};
}

} // namespace

} // namespace synod::fixtures

int main(int argc, char** argv) try {
  if (argc == 3 && argv[1] == std::string_view{"check"})
    synod::fixtures::check_releases(argv[2]);
  else if (argc == 4 && argv[1] == std::string_view{"write"})
    synod::fixtures::write_fixtures(argv[2], argv[3]);
  else
    throw std::runtime_error{"expected the arguments 'check PARENT_DIRECTORY' or 'write DIRECTORY COMMANDS_FILE'"};
  return 0;
} catch (const std::exception& problem) {
  std::cerr << "fixtures: " << problem.what() << std::endl;
  return 1;
}
