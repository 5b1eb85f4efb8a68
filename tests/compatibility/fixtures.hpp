// Writes and reads the fixtures of a release. All functions throw `std::runtime_error` if a file is unusable.
#pragma once

#include "synod/messages/precompiled.hpp"

#include "synod/actors/acceptor/log/log_segments.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/apps/library/restore/restore.hpp"

namespace synod::fixtures {

namespace fs = std::filesystem;

/// The fixtures of one release, and what this build has found in them.
struct fixture_directory {
  /// Reads the cluster file.
  explicit fixture_directory(fs::path directory);

  restore_tools tools() {
    return {known, files, [] { return uint64_t{1}; }};
  }
  log_segments::options log_options() const { return {path / "log", config.name, "a", 32u << 10, 1}; }

  fs::path path;
  registry known;
  local_disk files;
  cluster config;
  std::vector<std::string> results; ///< lines of the form "SUBJECT => RESULT"
};

// main.cpp

void require(const caf::error& problem);
template <class Value>
Value value_of(caf::expected<Value> result) {
  if (!result)
    require(result.error());
  return std::move(*result);
}
std::string read_file(const fs::path& path);
void write_file(const fs::path& path, std::string_view bytes);
/// Returns the bytes as one line of ASCII. A hash replaces the part after `max_letters`.
std::string printable(std::string_view bytes, size_t max_letters);

// connection.cpp

/// Writes the bytes that two processes exchange in a fixed conversation.
void write_connection(const fixture_directory& to);
/// Feeds those bytes to two processes. Adds to the results what the processes receive, and whether they send the same bytes.
void replay_connection(fixture_directory& from);

// differences.cpp

/// Writes a series of similar frames, as a link shortens them.
void write_differences(const fixture_directory& to);
/// Adds the frames of that file to the results.
void read_differences(fixture_directory& from);

// log_writer.cpp

/// Writes an acceptor's log with the commands in the text of commands.txt.
void write_log(fixture_directory& to, const std::string& commands);

// log_reader.cpp

/// Performs the log, and adds each reply and each slot's digest to the results. Throws if the log lacks a command of its version.
replicated_state perform_log(fixture_directory& from);
std::string snapshot_bytes(const fixture_directory& of, replicated_state& state);
/// Returns the digest, and the figures that the digest leaves out.
std::string describe_state(replicated_state& state);

// messages.cpp

/// Writes one message of each kind in the interfaces of the roles and the node.
void write_messages(const fixture_directory& to);
/// Adds the content of those messages to the results, the protocol's versions, and the position of each field of the schemas.
void read_messages(fixture_directory& from);

} // namespace synod::fixtures
