// A connection without sockets and replicas, for tests.
#pragma once

#include "synod/apps/store/gateway/connection.hpp"
#include "synod/apps/store/state/machine.hpp"
#include "synod/messages/message.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

namespace synod::test {

/// Records the commands that a connection submits. The test decides when they are answered.
struct test_services : gateway_services {
  struct submitted {
    std::string what;
    ticket origin;
  };

  void set_users(const std::string& text) {
    access.replace_users(std::make_shared<user_table>(*user_table::parse(text, "users")));
  }
  void set_accept_quorum(uint8_t size) {
    builder<schema::Health> health;
    health->setAcceptQuorum(size);
    node.on_health(health->asReader());
  }
  void take(const char* how, ticket origin, arguments args) {
    std::string text = how;
    for (auto word : args)
      text += " " + std::string{word};
    all.push_back({text, origin});
  }

  bool accepts_commands() const override { return majority; }
  bool can_submit(route) const override { return !full; }
  void submit(ticket origin, arguments args, route way) override { take(way == route::read ? "read" : "decide", origin, args); }
  void submit_versions(ticket origin, arguments keys, route way) override {
    take(way == route::read ? "versions" : "decide-versions", origin, keys);
  }
  void submit_transaction(ticket origin, const transaction& whole) override {
    auto count = std::count_if(whole.commands().begin(), whole.commands().end(), [](auto& command) { return !command.local(); });
    std::string text = std::to_string(count) + " commands";
    for (auto& [key, version] : whole.watched())
      text += " " + key + "@" + std::to_string(version);
    std::string_view one = text;
    take("transaction", origin, {&one, 1});
  }
  bool sends_at_once() const override { return has_session; }
  bool admit(uint64_t) override { return has_space; }
  int64_t wall_clock_us() const override { return 1'234'567; }
  bool await_status(uint64_t, status_scope) override { return true; }
  info_sections info(arguments sections) const override { return parse_info(sections.empty() ? information : ""); }
  std::vector<client_view> clients() const override {
    std::vector<client_view> all;
    for (auto* connection : connections)
      all.push_back(connection->view());
    return all;
  }
  void disconnect_client(uint64_t id) override { ended.push_back(id); }

  redis::machine machine{{}, 1};
  gateway_profile profile{.commands{local_commands(), machine.traits().commands},
                          .settings{{"save", ""}, {"maxclients", "10"}, {"timeout", "0"}}};
  readiness node;
  master_choice masters{1, {}};
  client_state::time_point now{std::chrono::seconds{70}};
  notification_feed feed;
  waiters waiting;
  subscriptions subscribed{1};
  listeners listening{feed, waiting, subscribed};
  receipt_tracker receipts{0, std::chrono::seconds{10}};
  status_requests node_status;
  log_throttle warnings{[this](const std::string& line) { warned += line + "\n"; }};
  access_control access{nullptr, warnings};
  command_statistics statistics;
  slow_log slow;
  event_reporter events{};
  shared_parts shared{.profile = profile,
                      .node = node,
                      .masters = masters,
                      .now = now,
                      .waiting = waiting,
                      .subscribed = subscribed,
                      .listening = listening,
                      .receipts = receipts,
                      .node_status = node_status,
                      .access = access,
                      .statistics = statistics,
                      .slow = slow,
                      .warnings = warnings,
                      .events = events};

  std::vector<const connection*> connections;
  std::vector<uint64_t> ended;
  std::vector<submitted> all;
  bool majority = true;
  bool has_session = true;
  bool full = false;
  bool has_space = true; // for another client
  std::string warned;
  std::string information = "# Server\r\n";
};

inline std::string take_output(connection& from) {
  std::string taken;
  from.drain_output([&](std::string& bytes) { taken.swap(bytes); });
  return taken;
}

struct connection_fixture {
  std::string say(const std::string& line) {
    subject.receive(line + "\r\n", {});
    return out();
  }
  std::string out() { return take_output(subject); }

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
  connection subject{9, {"127.0.0.1:1", "127.0.0.1:2"}, {1000}, {}, services_, services_.shared};
};

} // namespace synod::test
