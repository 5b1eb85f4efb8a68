#include "fixtures.hpp"

#include "synod/actors/acceptor/log/write_ahead_log.hpp"
#include "synod/apps/store/protocol/resp.hpp"

#include <sstream>

namespace synod::fixtures {

namespace {

using words = std::vector<std::string>;
using watched_keys = std::vector<operation::watched_key>;

/// Collects requests into batches, and appends those to a log. Each request has one operation, so that a reader sees its price.
class log_writer {
public:
  explicit log_writer(fixture_directory& to)
    : log_{value_of(write_ahead_log::open(to.files, to.log_options(), [](auto&&...) {}))},
      version_{state_before_restore(to.tools(), to.config).newest_version()} {}

  /// Returns the id of a new session.
  uint64_t open(bool keeps_results) {
    auto id = slot_ * max_requests + requests_.size();
    builder<schema::Request> request;
    request->initOpen().setNumber(id + 1);
    request->getOpen().setKeepResults(keeps_results);
    requests_.push_back(request.finish());
    return id;
  }

  void close(uint64_t session, bool only_fences = false) {
    builder<schema::Request> request;
    request->setClose(session);
    request->setOnlyFences(only_fences);
    requests_.push_back(request.finish());
  }

  void add(uint64_t session, const std::function<void(operation_writer&)>& write) {
    operation_writer packed;
    write(packed);
    builder<schema::Request> request;
    auto commands = request->initCommands();
    commands.setSession(session);
    commands.setFirstCid(++last_cids_[session]);
    packed.write(commands.initOperations());
    requests_.push_back(request.finish());
  }

  void end_slot() {
    constexpr int64_t start_ms = 1'700'000'000'000;
    builder<schema::Pvalue> pvalue;
    pvalue->initBallot().setRound(1);
    pvalue->setSlot(slot_);
    pvalue->setDecidedBelow(slot_);
    auto batch = pvalue->initValue();
    batch.setTime(start_ms + 1000 * static_cast<int64_t>(slot_++));
    version_.write(batch);
    batch.setEra(0xe7a);
    hash_key{0x0706050403020100, 0x0f0e0d0c0b0a0908}.write(batch); // determines the order of SCAN
    auto list = batch.initRequests(static_cast<unsigned>(requests_.size()));
    for (unsigned i = 0; i < list.size(); ++i)
      list.setWithCaveats(i, *requests_[i]);
    requests_.clear();
    log_->append(record_kind::pvalue, pvalue.finish().content());
  }

  void finish() {
    end_slot();
    require(log_->settle());
    require(log_->mark().run());
  }

private:
  std::unique_ptr<write_ahead_log> log_;
  cluster_version version_;
  slot_number slot_ = 1;
  std::vector<message<schema::Request>> requests_;
  std::map<uint64_t, uint64_t> last_cids_; // by session
};

/// Returns the commands of a line, and reads the indented lines that follow it.
std::vector<words> parse_commands(const std::string& line, std::istream& rest, const std::string& earlier) {
  std::string script;
  for (std::string indented; rest.peek() == ' ' && std::getline(rest, indented);)
    script += indented + '\n';
  resp::parser parser{{1 << 20}};
  parser.feed(line + '\n');
  if (parser.next() != resp::parser::outcome::command)
    throw std::runtime_error{"this line is no command: " + line};
  std::vector<words> commands(1);
  for (auto word : parser.arguments())
    if (word == ";")
      commands.emplace_back();
    else
      commands.back().emplace_back(word == "@" ? script : word == "@earlier" ? earlier : std::string{word});
  return commands;
}

/// Adds the requests and operations that commands.txt cannot express.
void add_sessions(log_writer& log) {
  auto session = log.open(true);
  log.add(session, [](auto& to) { to.versions({"text", "absent"}); });
  for (auto* key : {"text", "absent"})
    log.add(session, [&](auto& to) { to.transaction(watched_keys{{key, 0}}, std::vector<words>{words{"incr", "watched"}}); });
  log.add(session, [](auto& to) { to.keep_alive(); });
  log.add(log.open(true), [](auto& to) { to.close(); });
  auto silent = log.open(false);
  log.add(silent, [](auto& to) { to.command({"gateway|attempt", "0", "gateway|pop", "1", "brpop", "jobs", "0"}); });
  log.close(silent);
  auto fenced = log.open(false);
  log.close(fenced, true);
  log.add(fenced, [](auto& to) { to.command({"set", "text", "late"}); });
}

} // namespace

void write_log(fixture_directory& to, const std::string& commands) {
  log_writer log{to};
  auto session = log.open(false);
  std::istringstream lines{commands};
  for (std::string line, earlier; std::getline(lines, line);) {
    if (line.empty()) {
      log.end_slot();
    } else if (!line.starts_with('#')) {
      auto all = parse_commands(line, lines, earlier);
      earlier += line + '\n';
      log.add(session, [&](auto& packed) {
        if (all.size() == 1)
          packed.command(all[0]);
        else
          packed.transaction(watched_keys{}, all);
      });
    }
  }
  add_sessions(log);
  log.finish();
}

} // namespace synod::fixtures
