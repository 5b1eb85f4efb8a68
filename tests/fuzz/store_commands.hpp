// Turns a fuzzer's input into commands for the key-value state machine.
#pragma once

#include "store_grammar.hpp"

#include "synod/apps/store/scripts/interpreter.hpp"
#include "synod/apps/store/state/command.hpp"

#include <fuzzer/FuzzedDataProvider.h>

#include <iterator>
#include <sstream>
#include <unordered_map>

namespace synod::test {

using words = std::vector<std::string>;

/// Draws names from the store's table, and arguments from `store_grammar`.
class command_generator {
public:
  static constexpr size_t type_count = 6;
  /// The grammar's `<huge>` includes the offsets of the last byte and the last bit of such a value.
  static constexpr size_t max_value_bytes = 512u << 10;

  explicit command_generator(FuzzedDataProvider& input) : input_{input} {}

  size_t below(size_t limit) { return input_.ConsumeIntegralInRange<size_t>(0, limit - 1); }
  /// Returns false after the end of the input.
  bool one_in(size_t count) { return below(count) == 1; }

  words any_command() {
    words command;
    expand("<plain-or-wrapped>", command);
    if (command.size() > 1 && one_in(6))
      damage(command);
    return command;
  }

  /// Returns commands that give a key the type with this index, and a content. 140 wide elements make a tree of three levels.
  std::vector<words> fill(size_t type) {
    if (type == 0) // A long string ends a chunk of the snapshot, at a position that depends on its key.
      return {{"mset", "string", "some text", "number", "7"}, {"setrange", std::to_string(below(8)), "270000", "x"}};
    constexpr const char* names[][2] = {
      {"rpush", "list"}, {"sadd", "set"}, {"hset", "hash"}, {"zadd", "zset"}, {"xadd", "stream"}};
    std::string name = names[type - 1][0], key = names[type - 1][1];
    key += one_in(4) ? "2" : "";
    auto count = one_in(64) ? 1100 : input_.PickValueInArray({4, 4, 4, 4, 25, 140});
    std::string padding(input_.PickValueInArray({0, 250}), 'x');
    std::vector<words> commands{{"del", key}};
    for (int i = 1; i <= count; ++i) {
      if (i == 1 || name == "xadd")
        commands.push_back({name, key});
      auto& command = commands.back();
      command.insert(command.end(), name == "xadd" ? 2 : name == "hset" || name == "zadd", std::to_string(i));
      command.push_back(std::to_string(name == "rpush" ? i % 7 : i) + (i % 7 > 3 || i > 20 ? padding : ""));
    }
    if (name == "xadd") {
      commands.push_back({"xgroup", "create", key, "group", "0"});
      commands.push_back({"xreadgroup", "group", "group", "consumer", "count", std::to_string(count / 2), "streams", key, ">"});
      commands.push_back({"xdel", key, std::to_string(below(8))});
    }
    return commands;
  }

private:
  using rule_map = std::unordered_map<std::string, std::vector<words>>;

  /// Each script performs the command in its arguments.
  static constexpr const char* scripts[] = {
    "return redis.call(unpack(ARGV))", "redis.setresp(3) return redis.pcall(unpack(ARGV))",
    "for i, word in ipairs(ARGV) do ARGV[i] = tonumber(word) or word end return redis.call(unpack(ARGV))",
    "#!lua flags=allow-oom\nfor i = 1, 4 do redis.pcall(unpack(ARGV)) end return redis.call('time')",
    "#!lua flags=no-writes\nreturn {redis.pcall(unpack(ARGV))}"};

  static rule_map parse_grammar() {
    rule_map parsed;
    std::istringstream lines{store_grammar};
    for (std::string line; std::getline(lines, line);) {
      std::istringstream rest{line};
      words names;
      for (std::string name; rest >> name && name != "=";)
        names.push_back(name);
      std::vector<words> alternatives(1);
      for (std::string word; rest >> word;) {
        if (word == "|")
          alternatives.emplace_back();
        else
          alternatives.back().push_back(word);
      }
      for (auto& name : names)
        std::ranges::copy(alternatives, std::back_inserter(parsed[name]));
    }
    return parsed;
  }

  void expand(const std::string& word, words& to) {
    if (!word.starts_with('<'))
      to.push_back(word);
    else if (!word.ends_with('>'))
      for (auto count = below(word.ends_with('?') ? 2 : 4); count > 0; --count)
        expand(word.substr(0, word.size() - 1), to);
    else if (word == "<command>")
      add_command(to);
    else if (word == "<script>")
      to.emplace_back(input_.PickValueInArray(scripts));
    else if (word == "<sha>")
      to.push_back(redis::sha1_of(input_.PickValueInArray(scripts)));
    else if (word == "<bytes>")
      to.push_back(input_.ConsumeBytesAsString(below(8)));
    else if (word == "<long>")
      to.emplace_back(one_in(64) ? max_value_bytes + below(2) : 5 * below(256), 'x');
    else
      expand_one_of(rules_.at(word), to);
  }

  void expand_one_of(const std::vector<words>& alternatives, words& to) {
    for (auto& word : alternatives[below(alternatives.size())])
      expand(word, to);
  }

  void add_command(words& to) {
    auto& table = redis::all_commands();
    auto& spec = table.begin()[input_.ConsumeIntegral<uint16_t>() % std::ssize(table)].spec;
    std::string name = spec.name;
    if (name.starts_with("flush") && !one_in(8)) // Most commands would otherwise find no key.
      return add_command(to);
    auto bar = name.find('|');
    auto is_subcommand = bar != name.npos && table.find(name.substr(0, bar));
    to.push_back(is_subcommand ? name.substr(0, bar) : name);
    if (is_subcommand)
      to.push_back(name.substr(bar + 1));
    if (auto rule = rules_.find(name); rule != rules_.end())
      return expand_one_of(rule->second, to);
    auto count = spec.arity > 0 ? spec.arity : static_cast<int>(below(3)) - spec.arity;
    auto last_key = spec.last_key < 0 ? count + spec.last_key : spec.last_key;
    for (int i = 1 + is_subcommand; i < count; ++i)
      expand(i >= spec.first_key && i <= last_key ? "<key>" : "<any>", to);
  }

  /// Replaces or repeats an argument, or drops the last ones.
  void damage(words& command) {
    auto index = 1 + below(command.size() - 1);
    if (one_in(4))
      return command.resize(index);
    if (one_in(4))
      return command.push_back(command[index]);
    words replacement;
    expand("<any>", replacement);
    command[index] = replacement[0];
  }

  static inline const rule_map rules_ = parse_grammar();
  FuzzedDataProvider& input_;
};

} // namespace synod::test
