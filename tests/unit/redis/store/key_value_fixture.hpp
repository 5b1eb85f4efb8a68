// A key-value state machine that performs commands given as lines of text.
#pragma once

#include "synod/actors/redis/protocol/resp.hpp"
#include "synod/actors/redis/store/machine.hpp"
#include "synod/actors/role/command_table.hpp"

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
    if (auto error = command_table<>{subject.commands()}.look_up(args).error) // As a replica does.
      return "-" + *error;
    subject.apply(args, reply{*built});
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

  void at(int64_t time) { subject.begin_batch(time, 1); }

  key_value::machine subject{{1000, 1 << 20}, 1};
};

} // namespace synod::test
