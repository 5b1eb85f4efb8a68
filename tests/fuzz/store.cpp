// Fuzzes the commands of the key-value state machine. One store performs them while it writes a snapshot. A second store restores
// that snapshot and repeats the later commands. Both must agree on replies, notifications, versions of keys and the digest.
#include "machine_calls.hpp"
#include "store_commands.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"
#include "synod/apps/store/protocol/resp.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <cstdlib>
#include <cstring>
#include <iostream>
#include <random>
#include <set>

namespace {

using namespace synod;
using redis::all_commands;
using test::command_generator;
using test::words;

bool is_fixed_series = false;
bool prints_commands = false;
std::set<std::string> succeeded_commands;

void require(bool condition, std::string_view problem) {
  if (condition)
    return;
  std::cerr << "fuzz-store: " << problem << std::endl;
  std::abort();
}

/// Returns whether the reply has the structure that its shape promises, and is safe to send in RESP.
bool is_well_formed(schema::Reply::Reader answer) {
  using kind = schema::Reply::Shape;
  auto is_line = [](std::string_view text) { return !text.empty() && text.find_first_of("\r\n") == text.npos; };
  auto shape = answer.getShape();
  if (answer.isError())
    return std::strspn(answer.getError().cStr(), "ABCDEFGHIJKLMNOPQRSTUVWXYZ") >= 3;
  if (answer.isStatus())
    return is_line(answer.getStatus().cStr());
  if (answer.isBulk() && shape == kind::DECIMAL)
    return is_line(view(answer.getBulk())) && !view(answer.getBulk()).ends_with("nan");
  if (!answer.isArray())
    return shape == kind::PLAIN;
  auto all = answer.getArray();
  auto has_pairs = shape == kind::MAP || shape == kind::PAIRS;
  for (unsigned i = 0; i < all.size(); ++i)
    if (!is_well_formed(all[i]) || (has_pairs && i % 2 == 0 && !all[i].isBulk())
        || (shape == kind::NESTED_MAP && !(all[i].isArray() && all[i].getArray().size() == 2)))
      return false;
  return !has_pairs || all.size() % 2 == 0;
}

/// A query, or a batch with one command or transaction.
struct step {
  std::vector<words> commands;
  bool is_query = false;
  int64_t now = 1'700'000'000'000;
  uint64_t slot = 0;
};

constexpr uint16_t store_version = 2;

struct outcome {
  std::string replies;
  uint64_t effects = 0; ///< a hash of the notifications, the versions of keys and the next deadline
};

/// Calls a state machine as a replica does, and checks each reply.
class checked_store final : private notification_sink {
public:
  redis::machine* operator->() { return &machine_; }

  outcome perform(const step& next, bool wants_replies = true) {
    outcome_ = {};
    machine_context at{.now = next.now, .slot = next.slot, .version = store_version, .sink = this};
    if (!next.is_query)
      machine_.begin_batch(at);
    auto is_transaction = next.commands.size() > 1;
    if (auto error = is_transaction ? begin_transaction(next.commands) : std::nullopt)
      return {*error, outcome_.effects};
    for (auto& command : next.commands)
      perform(command, next.is_query, wants_replies);
    if (is_transaction)
      outcome_.effects += hash_for_digest(machine_.end_transaction().value_or(""));
    outcome_.effects += key_versions() + static_cast<uint64_t>(machine_.next_deadline().value_or(0)) + machine_.is_full();
    return std::move(outcome_);
  }

  uint64_t digest() {
    auto source = machine_.begin_snapshot();
    while (!test::next_chunk(*source).empty()) {
    }
    return source->digest();
  }

private:
  std::optional<std::string> begin_transaction(const std::vector<words>& commands) {
    operation_writer packed;
    packed.transaction(std::vector<operation::watched_key>{}, commands);
    builder<schema::Operations> built;
    packed.write(*built);
    operation_reader reader{built->asReader()};
    reader.next();
    return machine_.begin_transaction(*reader);
  }

  void perform(const words& command, bool is_query, bool wants_reply) {
    // Each argument has an allocation of its exact size, so that the sanitizer sees a read after its end.
    std::vector<std::vector<char>> copies;
    std::vector<std::string_view> args;
    for (auto& word : command)
      args.emplace_back(word.empty() ? "" : copies.emplace_back(word.begin(), word.end()).data(), word.size());
    auto found = all_commands().look_up(args);
    if (found.error)
      return;
    for (size_t i = 0; prints_commands && i < args.size(); ++i)
      std::cerr << excerpt(args[i]) << (i + 1 < args.size() ? ' ' : '\n');
    machine_.prefetch(std::array{arguments{args}});
    if (!wants_reply)
      return is_query ? void() : test::apply_to(&machine_, args, {});

    builder<schema::Reply> built;
    reply_budget budget{reply_limit_bytes};
    auto versions_before = key_versions();
    if (is_query)
      machine_.query(args, {*built, budget}, {});
    else
      test::apply_to(&machine_, args, {*built, budget});
    if (budget.exceeded())
      return;
    require(is_well_formed(built->asReader()), "a reply is malformed");
    if (!is_query || !command[0].contains("rand")) // Each replica makes its own random choices for queries.
      resp::writer{outcome_.replies, 3}.reply(built->asReader());
    auto has_script = std::ranges::any_of(args, [](auto word) { return word.starts_with("eval"); });
    if (found.command->spec.access != command_spec::write || (built->isError() && !has_script))
      require(key_versions() == versions_before, "a read or a refused command has changed a key");
    if (!built->isError() || built->asReader().getError().startsWith("NOTBUSY")) // SCRIPT KILL has no other reply.
      note_success(*found.command, command);
  }

  static void note_success(const redis::command& row, const words& command) {
    succeeded_commands.insert(command[0]);
    if (!row.apply && !row.query)
      succeeded_commands.insert(command[0] + '|' + command[1]);
  }

  uint64_t key_versions() const {
    uint64_t hash = 0;
    for (auto* key : {"string", "number", "absent", "list", "hash", "set", "zset", "stream"})
      hash = hash * 1'000'003 + machine_.version(key);
    return hash;
  }

  position emit(std::string_view content) override {
    outcome_.effects = hash_for_digest(content, outcome_.effects);
    return {};
  }

  redis::machine machine_{{.value_bytes = command_generator::max_value_bytes}, 1};
  outcome outcome_;
};

/// Replaces a step by the next one. The first steps create a key of each type.
void advance(step& current, command_generator& draw) {
  constexpr auto types = command_generator::type_count;
  if (current.slot < types || draw.one_in(16)) {
    current.commands = draw.fill(current.slot < types ? current.slot : draw.below(types));
  } else {
    current.commands.resize(draw.one_in(8) ? 4 : 1);
    std::ranges::generate(current.commands, [&] { return draw.any_command(); });
  }
  auto is_read = all_commands().find(current.commands[0][0])->spec.access == command_spec::read;
  current.is_query = current.commands.size() == 1 && is_read && draw.one_in(2);
  if (current.is_query)
    return;
  ++current.slot;
  current.now += draw.one_in(8) ? int64_t{1} << draw.below(15) : 0;
}

void require_success_of_all_commands() {
  std::string missing;
  for (auto& row : all_commands())
    if (!succeeded_commands.contains(row.spec.name))
      missing.append(" ").append(row.spec.name);
  require(missing.empty(), "these commands never succeeded; describe their arguments in store_grammar.hpp:" + missing);
  std::cerr << "all " << all_commands().size() << " commands have succeeded" << std::endl;
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  FuzzedDataProvider input{data, size};
  command_generator draw{input};
  checked_store original, restored;
  step current{};
  auto perform_next = [&] {
    if (draw.one_in(8))
      original->background_step();
    advance(current, draw);
    return original.perform(current);
  };
  std::unique_ptr<snapshot_source> source;
  for (auto steps = draw.below(256); steps > 0 && input.remaining_bytes() > 0; --steps) {
    perform_next();
    if (steps == 20)
      source = original->begin_snapshot();
  }
  source.reset(); // A replica may abandon a snapshot.

  auto digest = original.digest();
  source = original->begin_snapshot();
  std::vector<std::string> chunks;
  std::vector<std::tuple<step, outcome, bool>> history; // with whether the restored store builds the replies
  while (source || input.remaining_bytes() > 0) {
    if (input.remaining_bytes() > 0 && !(source && draw.one_in(16))) {
      auto result = perform_next();
      history.emplace_back(current, std::move(result), !draw.one_in(4));
    } else if (chunks.emplace_back(test::next_chunk(*source)).empty()) {
      require(source->digest() == digest, "later commands have changed the snapshot");
      source.reset();
    }
  }

  size_t read = 0;
  restored->restore([&] { return read < chunks.size() ? std::move(chunks[read++]) : ""; }, store_version);
  require(restored.digest() == digest, "the restored store starts with another digest");
  for (auto& [repeated, expected, wants_replies] : history) {
    auto result = restored.perform(repeated, wants_replies);
    require(!wants_replies || result.replies == expected.replies, "the restored store gives another reply");
    require(result.effects == expected.effects, "the restored store has other notifications, versions or deadlines");
  }
  require(restored.digest() == original.digest(), "the restored store ends with another digest");
  return 0;
}

/// Reads the options with two dashes, which libFuzzer ignores. tests/README.md describes them.
extern "C" int LLVMFuzzerInitialize(int* count, char*** values) {
  std::set<std::string_view> options{*values, *values + *count};
  checks_costly_invariants = true;
  prints_commands = options.contains("--print-commands");
  is_fixed_series = options.contains("--fixed-series");
  all_commands(); // The table must exist before `atexit`, or it would be destroyed before the check.
  if (is_fixed_series)
    std::atexit(require_success_of_all_commands);
  return 0;
}

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max_size);

/// Half of the inputs are new random bytes, because a run is slow and a small mutation repeats most of its commands. The fixed
/// series has only such inputs. Mutations depend on coverage, which varies with the addresses that seed the hash tables.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size, unsigned seed) {
  static std::mt19937 random{is_fixed_series ? 1 : seed};
  if (!is_fixed_series && random() % 2 == 0)
    return LLVMFuzzerMutate(data, size, max_size);
  std::generate_n(data, max_size, [] { return static_cast<uint8_t>(random()); });
  return max_size;
}
