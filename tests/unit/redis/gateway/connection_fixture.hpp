// A connection without sockets and replicas, for tests.
#pragma once

#include "synod/actors/redis/gateway/connection.hpp"
#include "synod/actors/redis/store/machine.hpp"
#include "synod/messages/message.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace synod::test {

/// Records the commands that a connection submits. The test decides when they are answered.
struct test_services : gateway_services {
  bool has_majority() const override { return majority; }
  bool can_watch() const override { return versions; }
  const user_table* users() const override { return known_users ? &*known_users : nullptr; }
  std::optional<user_table> known_users;
  bool majority = true;
  bool versions = true;
  struct submitted {
    std::string what;
    ticket origin;
  };

  bool take(const char* how, ticket origin, arguments args) {
    if (full)
      return false;
    std::string text = how;
    for (auto word : args)
      text += " " + std::string{word};
    all.push_back({text, origin});
    return true;
  }

  bool submit(ticket origin, arguments args) override { return take("decide", origin, args); }
  bool submit_read(ticket origin, arguments args) override { return take("read", origin, args); }
  bool submit_versions(ticket origin, arguments keys, bool decided) override {
    return take(decided ? "decide-versions" : "versions", origin, keys);
  }
  bool submit_transaction(ticket origin, const transaction& whole) override {
    auto count = std::count_if(whole.commands().begin(), whole.commands().end(), [](auto& command) { return !command.local(); });
    std::string text = std::to_string(count) + " commands";
    for (auto& [key, version] : whole.watched())
      text += " " + key + "@" + std::to_string(version);
    std::string_view one = text;
    return take("transaction", origin, {&one, 1});
  }
  waiters& waiting() override { return waiting_clients; }
  subscriptions& subscribed() override { return subscribed_clients; }
  void follow_notifications(const position&) override {}
  bool await_messages(uint64_t, const position&) override { return has_all_messages; }
  bool sends_at_once() const override { return has_session; }
  void confirm_when_counted(ticket origin) override { confirmations.push_back(origin); }
  bool may_log_read(size_t) override { return true; }
  bool admit(uint64_t) override { return has_space; }
  void report_denied(denial why, std::string_view user, const std::string&) override { denials.emplace_back(why, user); }
  const gateway_commands& commands() const override { return table; }
  int64_t wall_clock_us() const override { return 1'234'567; }
  void warn(std::string_view what, const std::string&) override { warned += what; }
  void report_refused(uint64_t, const char*) override {}
  void report_delayed(uint64_t, const char*) override {}
  command_statistics& statistics() override { return counted; }
  client_state::time_point now() const override { return time; }
  bool await_status(uint64_t) override { return true; }
  bool status_lacks_majority() const override { return false; }
  std::string info(arguments sections) const override { return sections.empty() ? information : ""; }
  const std::vector<setting>& settings() const override { return known_settings; }
  const master_choice& masters() const override { return choice; }
  const std::vector<std::string>& master_names() const override { return names; }
  bool is_starting() const override { return false; }
  bool stays_unready() const override { return false; }
  std::vector<client_view> clients() const override {
    std::vector<client_view> all;
    for (auto* connection : connections)
      all.push_back(connection->view());
    return all;
  }
  void disconnect_client(uint64_t id) override { ended.push_back(id); }

  key_value::machine machine{{}, 1};
  gateway_commands table{local_commands(), machine.commands()};
  std::vector<setting> known_settings{{"save", ""}, {"maxclients", "10"}, {"timeout", "0"}};
  master_choice choice{1, {}};
  std::vector<std::string> names;
  std::vector<const connection*> connections;
  std::vector<uint64_t> ended;
  waiters waiting_clients;
  subscriptions subscribed_clients{1};
  std::vector<ticket> confirmations;
  std::vector<submitted> all;
  command_statistics counted;
  client_state::time_point time{std::chrono::seconds{70}};
  bool has_session = true;
  bool has_all_messages = true;
  bool full = false;
  bool has_space = true; // for another client
  std::vector<std::pair<denial, std::string>> denials;
  std::string warned;
  std::string information = "# Server\r\n";
};

struct connection_fixture {
  std::string say(const std::string& line) {
    subject.receive(line + "\r\n", {});
    return out();
  }
  std::string out() { return std::exchange(subject.output(), {}); }

  void answer(size_t index, const char* status) {
    give(index, [&](auto reply) { reply.setStatus(status); });
    subject.resume();
  }
  void report_list(size_t index, std::vector<int64_t> numbers) {
    builder<schema::Reply> reply;
    auto list = reply->initArray(static_cast<unsigned>(numbers.size()));
    for (unsigned i = 0; i < list.size(); ++i)
      list[i].setInteger(numbers[i]);
    auto built = reply.finish();
    subject.deliver(services_.all[index].origin.number, *built);
    subject.resume();
  }
  void write_bulk(size_t index, std::string_view bytes) {
    give(index, [&](auto reply) { reply.setBulk(as_data(bytes)); });
    subject.resume();
  }
  template <class Write>
  void give(size_t index, Write write) {
    builder<schema::Reply> reply;
    write(*reply);
    subject.deliver(services_.all[index].origin.number, *reply.finish());
  }
  std::string submitted(size_t index) const { return index < services_.all.size() ? services_.all[index].what : "nothing"; }

  test_services services_;
  connection subject{9, {"127.0.0.1:1", "127.0.0.1:2"}, {1000}, {}, services_};
};

} // namespace synod::test
