#include "synod/actors/control/backup.hpp"

#include "synod/actors/control/download.hpp"
#include "synod/actors/control/node_connection.hpp"
#include "synod/actors/control/status_request.hpp"
#include "synod/actors/control/table.hpp"

#include "synod/actors/node/process/command_line.hpp"
#include "synod/actors/node/process/terminal_progress.hpp"
#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"
#include "synod/actors/role/error_text.hpp"
#include "synod/actors/transport/system_config.hpp"
#include "synod/messages/operations.hpp"
#include "synod/messages/roles.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <fstream>
#include <iostream>

namespace synod::ctl {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using clock = std::chrono::steady_clock;

constexpr const char* standard_output = "-";
constexpr seconds retry_interval{2};
constexpr seconds read_limit{15};      // for a majority to answer
constexpr seconds silence_limit{30};   // between two valid replies
constexpr seconds snapshot_limit{600}; // until the first snapshot chunk arrives
constexpr milliseconds poll_interval{200};

/// Reads the whole backup. Returns its description, or an error if it is unreadable or damaged.
caf::expected<snapshot_description> check_backup(disk& files, const std::filesystem::path& path, terminal_progress& shown) {
  auto head = describe_snapshot(files, path);
  if (!head)
    return head;
  auto whole = check_snapshot(files, path, {}, shown.of("reading " + path.string()));
  shown.clear();
  return whole ? head : caf::expected<snapshot_description>{whole.error()};
}

/// The result of one attempt to fetch a snapshot.
struct fetch_result {
  std::optional<std::string> problem; ///< `nullopt` on success
  bool is_local = false;              ///< the failure is on this host, so trying another node does not help
};

/// Fetches a snapshot from the replica of one node, with at most `bytes_per_second`. Blocks.
class snapshot_fetch {
public:
  snapshot_fetch(caf::scoped_actor& self, node_connection& from, const node_description& node, unfinished_file& to,
                 terminal_progress& shown, uint64_t bytes_per_second)
    : self_{self}, from_{from}, node_{node}, to_{to}, shown_{shown}, bytes_per_second_{bytes_per_second} {}

  fetch_result run() {
    shown_.show("node " + node_.name + ": reading the latest slot");
    if (!read_barrier())
      return {"no linearizable read succeeded, because the node cannot reach a majority or does not answer"};
    auto slot_out = node_report{node_, from_.status(), {}}.replica().getSlotOut();
    if (slot_out == 0)
      return {from_.problem() ? synod::text_of(from_.problem()) : "the replica did not report its status"};
    return fetch(download{node_.id, slot_out});
  }

private:
  template <class Schema>
  void send(builder<Schema>& content) {
    self_->send(caf::actor_cast<node_actor>(from_.node()), content.finish());
  }

  void pause(milliseconds duration) {
    self_->receive([] {}, caf::after(duration) >> [] {});
  }

  /// Runs an empty linearizable read. Returns true on success: the replica has then performed all writes acknowledged earlier.
  bool read_barrier() {
    auto number = random_number();
    for (auto started = clock::now(); clock::now() - started < read_limit;) {
      builder<schema::Query> query;
      query->setNumber(number);
      operation_writer versions;
      versions.versions({});
      versions.write(query->initOperations());
      send(query);
      auto answered = false, refused = false;
      self_->receive(
        [&](const message<schema::QueryReplies>& replies) {
          answered = replies->getNumber() == number && !replies->getRefused();
          refused = replies->getRefused();
        },
        caf::after(retry_interval) >> [] {});
      if (answered)
        return true;
      if (refused)
        pause(poll_interval);
    }
    return false;
  }

  fetch_result fetch(download transfer) {
    auto started = clock::now();
    auto progressed = started; // the last valid reply, with or without bytes
    progress shown;
    while (!transfer.complete()) {
      if (clock::now() - progressed > silence_limit)
        return {fmt::format("no valid reply to a snapshot request for {} s", silence_limit.count())};
      if (!transfer.has_started() && clock::now() - started > snapshot_limit)
        return {fmt::format("the replica offered no snapshot of slot {} or later within {} min; check the node's log",
                            transfer.slot_out(), std::chrono::duration_cast<std::chrono::minutes>(snapshot_limit).count())};
      auto got = ask(transfer);
      if (!got)
        continue;
      switch (transfer.on_chunk(*got)) {
        case download::outcome::accepted:
          if (auto failure = append(got->getBytes()))
            return {synod::text_of(failure), true};
          progressed = clock::now();
          if (!shown)
            shown = shown_.of("copying from node " + node_.name);
          if (shown)
            shown(transfer.received_bytes(), transfer.bytes());
          break;
        case download::outcome::not_ready:
          progressed = clock::now();
          shown_.show("node " + node_.name + ": waiting for a snapshot of slot " + std::to_string(transfer.slot_out()));
          pause(poll_interval);
          break;
        case download::outcome::ignored:
          pause(poll_interval);
          break;
        case download::outcome::failed:
          return {"the snapshot became unavailable during the download; run the backup again"};
      }
    }
    return {};
  }

  message<schema::SnapshotChunk> ask(const download& transfer) {
    builder<schema::AskSnapshot> request;
    transfer.write(*request);
    send(request);
    message<schema::SnapshotChunk> got;
    self_->receive([&](const message<schema::SnapshotChunk>& chunk) { got = chunk; },
                   [](const message<schema::QueryReplies>&) {}, // A late reply to a repeated query.
                   caf::after(retry_interval) >> [] {});
    return got;
  }

  caf::error append(capnp::Data::Reader chunk) {
    std::span<const std::byte> bytes{reinterpret_cast<const std::byte*>(chunk.begin()), chunk.size()};
    pause(milliseconds{1000 * bytes.size() / bytes_per_second_});
    return to_.append(std::span{&bytes, 1});
  }

  caf::scoped_actor& self_;
  node_connection& from_;
  const node_description& node_;
  unfinished_file& to_;
  terminal_progress& shown_;
  uint64_t bytes_per_second_;
};

/// Returns the reachable nodes that have a replica which is not quarantined. The active leader's node is last.
std::vector<node_report> sources(std::vector<node_report> found) {
  std::erase_if(found, [](auto& report) { return !report.answers("replica") || report.is_quarantined(); });
  std::stable_partition(found.begin(), found.end(), [](auto& report) { return !report.leads(); });
  return found;
}

/// A node that misses this report keeps an earlier time, which is harmless: alerts use the latest time of any node.
void report_backup(caf::scoped_actor& self, const cluster& file, const std::vector<node_report>& reports) {
  for (auto& report : reports)
    if (report.status)
      if (node_connection node{self, file, report.node.address}; !node.problem())
        node.report_backup();
}

int show(std::ostream& out, const std::filesystem::path& path, const snapshot_description& description, const char* done,
         bool json) {
  if (json)
    out << nlohmann::json{{"file", path.string()},
                          {"cluster", description.origin.cluster},
                          {"state machine", description.origin.machine},
                          {"slot_out", description.info.slot_out},
                          {"log time ms", description.log_time},
                          {"bytes", description.info.bytes},
                          {"token", fmt::format("{:016x}", description.info.token)}}
             .dump(2)
        << std::endl;
  else
    out << fmt::format("{}: {}: backup {:016x} of cluster '{}', state machine {}, every slot below {}, log time {} UTC, "
                       "{} bytes",
                       path.string(), done, description.info.token, description.origin.cluster, description.origin.machine,
                       description.info.slot_out, time_text(description.log_time), description.info.bytes)
        << std::endl;
  return exit_status::clean;
}

/// Copies a file to standard output. Removes the file first, because the reader may end this process.
fetch_result print_and_discard(unfinished_file& temporary, const std::filesystem::path& path, uint64_t bytes) {
  std::ifstream content{path, std::ios::binary};
  temporary.discard();
  std::vector<char> chunk(1u << 20);
  while (bytes > 0 && std::cout
         && content.read(chunk.data(), static_cast<std::streamsize>(std::min<uint64_t>(bytes, chunk.size())))) {
    std::cout.write(chunk.data(), content.gcount());
    bytes -= static_cast<uint64_t>(content.gcount());
  }
  if (bytes > 0 || !std::cout.flush())
    return {std::string{"cannot copy the backup to standard output: "} + std::strerror(errno), true};
  return {};
}

/// Returns the path next to which the download is stored.
std::filesystem::path download_path(const std::filesystem::path& to) {
  if (to != standard_output)
    return std::filesystem::absolute(to);
  auto* folder = std::getenv("TMPDIR");
  return std::filesystem::absolute(folder && *folder ? folder : "/var/tmp") / "synod-backup";
}

/// Verifies the downloaded temporary file, and renames or prints it.
fetch_result finish(disk& files, unfinished_file& temporary, const std::filesystem::path& to, terminal_progress& shown,
                    bool json) {
  auto path = temporary.flush();
  if (!path)
    return {synod::text_of(path.error()), true};
  auto checked = check_backup(files, *path, shown);
  if (!checked)
    return {"the downloaded snapshot is damaged: " + synod::text_of(checked.error())};
  if (to == standard_output) {
    auto printed = print_and_discard(temporary, *path, checked->info.bytes);
    if (!printed.problem)
      show(std::cerr, to, *checked, "written", json);
    return printed;
  }
  std::error_code none;
  if (std::filesystem::exists(to, none))
    return {to.string() + ": was created by another process during the backup", true};
  if (auto failure = temporary.finish())
    return {synod::text_of(failure), true};
  show(std::cout, to, *checked, "written", json);
  return {};
}

} // namespace

int backup(const cluster& file, const std::string& only, const std::filesystem::path& to, bool json) {
  std::error_code none;
  if (to == standard_output && ::isatty(STDOUT_FILENO) == 1)
    return bad_arguments("standard output is a terminal: expected a pipe or a file for the backup");
  if (to != standard_output && std::filesystem::exists(to, none))
    return failure(to.string() + ": already exists; choose a new file name");
  terminal_progress shown;
  system_config settings;
  caf::actor_system system{settings};
  caf::scoped_actor self{system};
  local_disk files;
  auto reports = ask_nodes(file, only);
  auto from = sources(reports);
  if (from.empty() && !only.empty() && !file.find(only))
    return bad_arguments("unknown node '" + only + "'");
  if (from.empty())
    return failure(only.empty() ? "no node with a replica is reachable; check the addresses in the cluster file"
                                : "node " + only + " is unreachable, or its replica is missing or quarantined");
  auto rate = file.options_of("replica").bytes("snapshot-rate");
  auto suffix = fmt::format(".{:016x}", random_number()); // Concurrent backups use different temporary files.
  std::string problems;
  for (auto& source : from) {
    unfinished_file unfinished{files, download_path(to), suffix.c_str()};
    if (auto problem = unfinished.append({})) // Detects an unwritable file before a replica creates a snapshot.
      return failure(synod::text_of(problem));
    node_connection node{self, file, source.node.address};
    auto end = node.problem() ? fetch_result{synod::text_of(node.problem())}
                              : snapshot_fetch{self, node, source.node, unfinished, shown, rate}.run();
    shown.clear();
    if (!end.problem)
      end = finish(files, unfinished, to, shown, json);
    if (!end.problem) {
      report_backup(self, file, reports);
      return exit_status::clean;
    }
    unfinished.discard();
    problems += (problems.empty() ? "node " : "; node ") + source.node.name + ": " + *end.problem;
    if (end.is_local)
      break;
  }
  return failure("backup failed: " + problems);
}

int verify_backup(const std::filesystem::path& file, bool json) {
  terminal_progress shown;
  local_disk files;
  auto found = check_backup(files, file, shown);
  return found ? show(std::cout, file, *found, "is intact", json) : failure(synod::text_of(found.error()));
}

} // namespace synod::ctl
