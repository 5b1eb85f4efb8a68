#include "synod/apps/simulation/workloads/data_type_clients.hpp"

#include "synod/apps/simulation/checks/history.hpp"
#include "synod/apps/simulation/workloads/data_type_commands.hpp"
#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/apps/store/protocol/store_contract.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod::simulation {

namespace {

constexpr std::chrono::seconds call_limit{12}; // longer than a gateway's request-timeout and any finite wait together

/// Returns whether the command was not decided. The store's own TRYAGAIN is a result like any other.
bool is_refusal(const std::string& reply) {
  if (reply.find("synod-script-limit") != reply.npos)
    return false;
  return reply.starts_with("TRYAGAIN") || reply.starts_with("DISKFULL") || reply.starts_with("TIMEOUT");
}

/// Also holds for the errors which state that the command was performed, but lack its reply.
bool is_unknown(const std::optional<std::string>& reply) {
  return !reply || reply->starts_with("UNKNOWN") || reply->find(" was performed, ") != reply->npos;
}

} // namespace

data_type_clients::data_type_clients(run_context& context, uint32_t participant_index, std::vector<uint32_t> gateways)
  : context_{context}, participant_index_{participant_index}, gateways_{std::move(gateways)} {
  auto caller = [&](const char* kind, int number) {
    return resp_caller{context_, participant_index_, fmt::format("{}-{}", kind, number), database_};
  };
  for (int i = 0; i < 2; ++i) {
    users_.push_back(caller("user", i));
    subscribers_.push_back({caller("subscriber", i)});
  }
  for (int i = 0; i < 3; ++i)
    workers_.push_back(caller("worker", i));
  context_.checks->expected().on_command = [this](arguments performed, const std::string& reply) {
    on_performed(performed, reply);
  };
  context_.checks->expected().on_transaction = [this](auto& transaction) { on_transaction(transaction); };
  context_.checks->expected().on_undone = [this](auto& error) { on_undone(error); };
}

void data_type_clients::start() {
  queue_.start();
  for (auto& user : users_)
    later([this, &user] { use(user); });
  for (auto& worker : workers_)
    later([this, &worker] { work(worker); });
  for (auto& listener : subscribers_) {
    listener.caller.on_push = [this, &listener](auto& reply) { on_message(listener, reply); };
    later([this, &listener] { subscribe(listener); });
  }
}

void data_type_clients::later(std::function<void()> step) {
  context_.time.after(random_.around(std::chrono::milliseconds{300}), [this, step = std::move(step)] {
    if (!is_finishing_)
      step();
  });
}

// -- the decided order --------------------------------------------------------

/// A blocking command contains its marker. Other writes follow `EXISTS MARKER` in a transaction.
void data_type_clients::on_performed(arguments performed, const std::string& reply) {
  auto is_attempt = performed[0] == redis::for_gateways::attempt || performed[0] == redis::for_gateways::retry;
  if (is_attempt || performed[0] == redis::for_gateways::select)
    performed = performed.subspan(2);
  auto is_recovery = performed[0] == redis::for_gateways::recover;
  if ((is_recovery && reply.starts_with("ERR")) || (is_attempt && reply == redis::errors::syntax)) // No receipt, so no pop.
    return;
  if (performed[0] == "PUBLISH")
    messages_.emplace_back(performed[2]);
  if (commands_left_ > 0) {
    current_write_->results.back() += ' ' + reply + (--commands_left_ == 0 ? "]" : "");
    return;
  }
  for (auto word : performed)
    if (auto found = writes_.find(word); found != writes_.end()) {
      if (!is_attempt) {
        current_write_ = &found->second;
        current_write_->results.push_back('[' + reply);
        commands_left_ = current_write_->commands;
        continue;
      }
      if (is_recovery) // The earlier result has returned.
        found->second.results.clear();
      if (reply != "nil" && reply != "none")
        found->second.results.push_back(reply.ends_with(" nil]") ? reply.substr(1, reply.rfind("] ")) : reply); // with a receipt
    }
}

void data_type_clients::on_transaction(const synod::operation& transaction) {
  auto may_reach_limit = [](auto word) { return word.starts_with("EVAL") || word == "SETRANGE"; };
  current_write_ = nullptr;
  keys_before_.reset();
  for (size_t i = 0; i < transaction.commands() && !keys_before_; ++i)
    if (std::ranges::any_of(transaction.command(i), may_reach_limit))
      keys_before_ = read_all_keys();
}

void data_type_clients::on_undone(const std::string& error) {
  if (current_write_)
    current_write_->results.back() = error;
  if (auto keys = read_all_keys(); keys_before_ && keys != *keys_before_)
    context_.checks->fail("undo",
                          fmt::format("a transaction with the reply \"{}\" has changed {} to {}", error, *keys_before_, keys));
}

/// Returns the values and deadlines of this workload's keys in the reference, and the change feed.
std::string data_type_clients::read_all_keys() {
  std::string all;
  for (auto& words : reads_of_all_keys()) {
    auto database = std::to_string(database_);
    std::vector<std::string_view> in_database{redis::for_gateways::select, database};
    in_database.insert(in_database.end(), words.begin(), words.end());
    builder<schema::Reply> output;
    context_.checks->expected().machine().query(in_database, reply{*output}, {});
    all += reply_text(output->asReader()) + ';';
  }
  return all;
}

void data_type_clients::check_write(const std::string& marker, const std::optional<std::string>& reply) {
  auto& write = writes_.at(marker);
  if (is_unknown(reply))
    return;
  write.is_withdrawn = is_refusal(*reply) || (write.is_blocking && reply == "none");
  if (!write.is_withdrawn && write.results != std::vector{*reply})
    context_.checks->fail("data types", fmt::format("{} returned {}, but the decided order gives: {}", write.text, *reply,
                                                    fmt::join(write.results, ", ")));
}

void data_type_clients::check_end() {
  queue_.check_end();
  for (auto& [marker, write] : writes_)
    if (write.results.size() > (write.is_withdrawn ? 0 : 1))
      context_.checks->fail("data types", fmt::format("{} has results that its client never got, without UNKNOWN: {}", write.text,
                                                      fmt::join(write.results, ", ")));
}

// -- users --------------------------------------------------------------------

void data_type_clients::use(resp_caller& user) {
  if (random_.below(4) == 0)
    return read(user, draw_collection_read(random_));
  auto marker = next_marker();
  auto all = draw_collection_writes(random_, fmt::format("e{}", markers_), database_ != 0); // The other clients use database 0.
  writes_[marker] = {fmt::format("{}: {}", user.name(), all), false, all.size()};
  auto sent = all.front();
  all.insert(all.begin(), {command{"MULTI"}, command{"EXISTS", marker}});
  all.push_back({"EXEC"});
  user.call(some_gateway(), all, call_limit, [=, this, &user](auto& reply) {
    check_write(marker, reply);
    if (sent[0] == "PUBLISH" && reply && reply->starts_with('['))
      acknowledged_messages_ =
        std::max<size_t>(acknowledged_messages_, std::find(messages_.begin(), messages_.end(), sent[2]) - messages_.begin() + 1);
    if (!reply || !reply->starts_with('['))
      user.close(); // Try another gateway.
    later([this, &user] { use(user); });
  });
}

void data_type_clients::read(resp_caller& user, command sent) {
  auto number = UINT64_MAX - ++markers_; // The other clients count upwards.
  command in_database{redis::for_gateways::select, std::to_string(database_)};
  in_database.insert(in_database.end(), sent.begin(), sent.end());
  context_.checks->expected().begin_read(number, in_database);
  user.call(some_gateway(), {sent}, call_limit, [=, this, &user](auto& reply) {
    auto valid = context_.checks->expected().end_read(number);
    if (!is_unknown(reply) && !is_refusal(*reply) && !valid.contains(*reply))
      context_.checks->fail("data types", fmt::format("{} returned {}, but the states between call and return give {}",
                                                      fmt::join(sent, " "), *reply, fmt::join(valid, " or ")));
    later([this, &user] { use(user); });
  });
}

// -- workers ------------------------------------------------------------------

/// The marker is the timeout of BLMOVE, a second key of the pops, and the name of a consumer. Only BLPOP waits without limit.
void data_type_clients::work(resp_caller& worker) {
  auto marker = next_marker();
  auto line = random_.of<const char*>({"BLPOP queue {0} 0", "BLPOP queue {0} 0", "BRPOP {0} queue 1.5",
                                       "BLMOVE queue list LEFT RIGHT {0}", "BLMPOP 1 2 queue {0} LEFT COUNT 2",
                                       "BZPOPMIN due {0} 1", "XREADGROUP GROUP g {0} COUNT 1 BLOCK 700 STREAMS stream >"});
  auto sent = split_words(fmt::format(fmt::runtime(line), marker));
  writes_[marker] = {fmt::format("{}: {}", worker.name(), fmt::join(sent, " ")), true};
  auto limit = sent.back() == "0" && random_.below(4) != 0 ? std::nullopt : std::optional<duration>{call_limit};
  worker.call(some_gateway(), {sent}, limit, [=, this, &worker](auto& reply) {
    check_write(marker, reply);
    auto is_element = reply && (reply->starts_with('[') || reply->starts_with('"')) && sent[0] != "XREADGROUP";
    for (auto& word : split_words(is_element ? *reply : ""))
      if (auto start = word.find("\"e");
          start != word.npos && !delivered_.insert(word.substr(start, word.rfind('"') - start)).second)
        context_.checks->fail("data types",
                              fmt::format("{} got an element that was already delivered: {}", worker.name(), *reply));
    if (is_unknown(reply) || is_refusal(*reply))
      worker.close();
    later([this, &worker] { work(worker); });
  });
}

// -- subscribers --------------------------------------------------------------

void data_type_clients::subscribe(subscriber& listener) {
  later([this, &listener] { subscribe(listener); });
  if (listener.caller.is_open() && !listener.caller.is_calling() && (!listener.caller.has_live_peer() || random_.below(60) == 0))
    listener.caller.close();
  if (listener.caller.is_open())
    return;
  listener.earliest = acknowledged_messages_;
  auto sent = random_.below(2) == 0 ? command{"SUBSCRIBE", "news"} : command{"PSUBSCRIBE", "n*s"};
  listener.caller.call(some_gateway(), {sent}, call_limit, [this, &listener](auto& reply) {
    listener.latest = messages_.size();
    if (reply && !reply->starts_with('['))
      listener.caller.close();
  });
}

void data_type_clients::on_message(subscriber& listener, const std::string& reply) {
  for (auto i = listener.earliest; i <= listener.latest && i < messages_.size(); ++i)
    if (reply.ends_with(fmt::format("\"news\" \"{}\"]", messages_[i]))) {
      listener.earliest = listener.latest = i + 1;
      return;
    }
  context_.checks->fail("subscription", fmt::format("{} received {}, but its next message has an index from {} to {} in: {}",
                                                    listener.caller.name(), reply, listener.earliest, listener.latest,
                                                    fmt::join(messages_, " ")));
}

// -- the end ------------------------------------------------------------------

void data_type_clients::wake_listeners() {
  for (auto& worker : workers_)
    if (worker.is_calling())
      feed(worker, split_words(fmt::format("RPUSH queue e{0}a e{0}b e{0}c", ++markers_)), [] {});
  for (auto& listener : subscribers_)
    if (listener.caller.is_open()) {
      auto content = fmt::format("e{}", ++markers_);
      feed(listener.caller, {"PUBLISH", "news", content}, [this, &listener, content] {
        listener.awaited = static_cast<size_t>(std::find(messages_.begin(), messages_.end(), content) - messages_.begin());
      });
    }
}

/// A gateway that cannot perform the write, for example on a removed node, owes its listener nothing.
void data_type_clients::feed(resp_caller& listener, command sent, std::function<void()> then) {
  auto& helper = users_.emplace_back(context_, participant_index_, "helper-of-" + listener.name(), database_);
  helper.call(listener.node(), {std::move(sent)}, call_limit, [&listener, then = std::move(then)](auto& reply) {
    auto has_succeeded = reply && std::isdigit(static_cast<unsigned char>(reply->front()));
    if (has_succeeded && listener.has_live_peer())
      then();
    else
      listener.close();
  });
}

std::string data_type_clients::describe_pending() const {
  for (auto* callers : {&users_, &workers_})
    for (auto& client : *callers)
      if (client.is_calling())
        return client.name();
  for (auto& client : subscribers_)
    if (client.caller.is_open()
        && (client.caller.is_calling() || (client.awaited >= client.latest && client.caller.has_live_peer())))
      return client.caller.name();
  return "";
}

void data_type_clients::stop() {
  for (auto* callers : {&users_, &workers_})
    for (auto& client : *callers)
      client.close();
  for (auto& client : subscribers_)
    client.caller.close();
}

} // namespace synod::simulation
