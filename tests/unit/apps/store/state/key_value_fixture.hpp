// A key-value state machine that performs commands given as lines of text.
#pragma once

#include "machine_calls.hpp"
#include "synod/actors/role/machine/command_table.hpp"
#include "synod/apps/store/protocol/resp.hpp"
#include "synod/apps/store/state/machine.hpp"

#include <string>
#include <string_view>
#include <vector>

namespace synod::test {

struct key_value_fixture {
  /// Performs an inline command. Returns the reply in a short form: "+OK", ":5", "$v", "nil", "*$a $b ".
  std::string operator()(const std::string& line) { return run(words(line)); }

  std::string run(const std::vector<std::string>& command) {
    std::vector<std::string_view> args{command.begin(), command.end()};
    builder<schema::Reply> built;
    static const command_table<> commands{subject.traits().commands};
    if (auto error = commands.look_up(args).error) // As a replica does.
      return "-" + *error;
    subject.apply(args, reply{*built}, context);
    auto message = built.finish();
    return text(*message);
  }

  static std::vector<std::string> words(const std::string& line) {
    resp::parser parser{{1 << 20}};
    parser.feed(line + "\n");
    parser.next();
    return {parser.arguments().begin(), parser.arguments().end()};
  }

  static std::string text(schema::Reply::Reader reply) {
    switch (reply.which()) {
      case schema::Reply::STATUS:
        return std::string{"+"} + reply.getStatus().cStr();
      case schema::Reply::ERROR:
        return std::string{"-"} + reply.getError().cStr();
      case schema::Reply::INTEGER:
        return ":" + std::to_string(reply.getInteger());
      case schema::Reply::BULK:
        return "$" + std::string{view(reply.getBulk())};
      case schema::Reply::ARRAY: {
        std::string all = "*";
        for (auto element : reply.getArray())
          all += text(element) + " ";
        return all;
      }
      default:
        return "nil";
    }
  }

  void at(int64_t time, uint64_t slot = 1) {
    context.now = time;
    context.slot = slot;
    subject.begin_batch(context);
  }

  machine_context context{.version = redis::machine::safe_defaults_version, .rules = rules_versions.newest};
  redis::machine subject{{1000, 1 << 20}, 1};
};

/// The same with large limits.
struct collections_fixture : key_value_fixture {
  collections_fixture() {
    subject = redis::machine{{}, 1};
    at(1000);
  }

  /// Performs a command with the numbers from `first` to `last - 1` as further arguments, each `copies` times.
  std::string with_numbers(std::vector<std::string> command, int first, int last, size_t copies = 1) {
    for (auto i = first; i < last; ++i)
      command.insert(command.end(), copies, std::to_string(i));
    return run(command);
  }

  static std::vector<std::string> chunks_of(const redis::machine& machine) {
    std::vector<std::string> all;
    machine.snapshot([&](std::string_view chunk) { all.emplace_back(chunk); });
    return all;
  }
  /// Returns the error, or `nullopt`.
  std::optional<std::string> restore(const std::vector<std::string>& chunks) {
    size_t next = 0;
    return test::restore_error(subject, [&] { return next < chunks.size() ? chunks[next++] : std::string{}; });
  }
};

} // namespace synod::test
