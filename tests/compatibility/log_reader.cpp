#include "fixtures.hpp"

#include "synod/actors/acceptor/log/log_scan.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <spdlog/fmt/ranges.h>

#include <set>

namespace synod::fixtures {

namespace {

std::string describe_reply(schema::Reply::Reader value) {
  auto shape = value.getShape() == schema::Reply::Shape::PLAIN ? "" : fmt::format("<{}>", static_cast<int>(value.getShape()));
  switch (value.which()) {
    case schema::Reply::STATUS:
      return shape + '+' + value.getStatus().cStr();
    case schema::Reply::ERROR:
      return shape + '-' + value.getError().cStr();
    case schema::Reply::INTEGER:
      return shape + std::to_string(value.getInteger());
    case schema::Reply::BULK:
      return shape + '"' + std::string{view(value.getBulk())} + '"';
    case schema::Reply::ARRAY: {
      std::vector<std::string> elements;
      for (auto element : value.getArray())
        elements.push_back(describe_reply(element));
      return fmt::format("{}[{}]", shape, fmt::join(elements, " "));
    }
    default:
      return shape + (value.isNil() ? "nil" : "no array");
  }
}

const redis::machine& store_of(const replicated_state& state) {
  return dynamic_cast<const redis::machine&>(*state.machine);
}

/// Performs batches as a replica does, and is the client of all sessions.
class log_performer : execution::replies {
public:
  explicit log_performer(fixture_directory& from)
    : results_{from.results}, replica_{state_before_restore(from.tools(), from.config), runner_} {}

  void perform(const message<schema::Pvalue>& decided) {
    decided_ = decided;
    do {
      runner_.begin_turn();
      replica_.perform(decided, *this);
    } while (replica_.is_in_batch());
    results_.push_back(fmt::format("slot {} => {}", decided->getSlot(), describe_state(own_state())));
  }

  replicated_state finish() {
    auto& state = own_state();
    std::string missing;
    for (auto& command : state.machine.traits().commands)
      if (command.since <= state.version.machine && !succeeded_.contains(command.name))
        missing.append(" ").append(command.name);
    if (!missing.empty())
      throw std::runtime_error{"a new command needs `since` and a line in commands.txt; these never succeed in the log:"
                               + missing};
    return std::move(state);
  }

private:
  bool wanted(uint64_t) override { return true; }
  bool can_send() override { return true; }

  void send(builder<schema::CommandReplies>& part) override {
    for (auto request : decided_->getValue().getRequests())
      if (request.isCommands())
        if (auto sent = request.getCommands();
            sent.getSession() == part->getSession() && sent.getFirstCid() == part->getFirstCid())
          record(sent, describe_reply(part->asReader().getReplies()[0]));
  }

  /// The work that is left shows a change of any price by one unit, although the command is far from its limit.
  void record(schema::Commands::Reader sent, const std::string& answer) {
    operation_reader operations{sent.getOperations()};
    operations.next();
    auto texts = operations->texts();
    results_.push_back(fmt::format("{}.{} {} => {} left={}", decided_->getSlot(), sent.getFirstCid(),
                                   printable(fmt::format("{}", fmt::join(texts, " ")), 60), printable(answer, 200),
                                   store_of(replica_.state()).budget().left()));
    if (operations->what() != operation::kind::command || answer.starts_with("-ERR") || answer.starts_with("-WRONGTYPE"))
      return;
    succeeded_.emplace(texts[0]);
    if (texts.size() > 1)
      succeeded_.insert(fmt::format("{}|{}", texts[0], texts[1]));
  }

  std::vector<std::string>& results_;
  runner runner_;
  execution replica_;
  /// A snapshot registers with its state, and `finish` takes the state over.
  replicated_state& own_state() { return const_cast<replicated_state&>(replica_.state()); }

  message<schema::Pvalue> decided_;
  std::set<std::string> succeeded_; // names of commands and subcommands
};

std::string serialize(state_snapshot& snapshot) {
  std::string bytes;
  for (auto records = snapshot.next(); !records.empty(); records = snapshot.next())
    for (auto& [header, content] : records) {
      bytes.append(reinterpret_cast<const char*>(&header), sizeof header);
      bytes.append(reinterpret_cast<const char*>(content->words().data()), content->size_bytes());
    }
  return bytes;
}

} // namespace

replicated_state perform_log(fixture_directory& from) {
  log_performer performer{from};
  log_segments segments{from.log_options()};
  auto log = value_of(scan_log(from.files, segments, [&](record_kind kind, const block_ptr& content, const record_position&) {
    if (kind == record_kind::pvalue)
      performer.perform(message<schema::Pvalue>{content});
  }));
  if (!log.missing.empty() || !log.damage.empty() || !log.torn.empty())
    throw std::runtime_error{"the log is incomplete or damaged"};
  return performer.finish();
}

std::string snapshot_bytes(const fixture_directory& of, replicated_state& state) {
  state_snapshot snapshot{state, {of.config.name, of.config.state_machine}, 1};
  return serialize(snapshot);
}

std::string describe_state(replicated_state& state) {
  state_snapshot snapshot{state, {}, 1};
  serialize(snapshot);
  return fmt::format("digest={:016x} slot_out={} time={} bytes={} failed={}", snapshot.digest().hash, state.slot_out,
                     state.log_time, store_of(state).bytes(), state.commands_failed);
}

} // namespace synod::fixtures
