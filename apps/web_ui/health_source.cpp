#include "synod/apps/web_ui/health_source.hpp"

#include "synod/apps/web_ui/status_json.hpp"
#include "synod/messages/facts.hpp"

#include <spdlog/fmt/fmt.h>

#include <charconv>

namespace synod {

namespace {

std::optional<uint64_t> number_parameter(const http::request& received, const char* name) {
  auto found = received.parameters.find(name);
  if (found == received.parameters.end())
    return std::nullopt;
  uint64_t number = 0;
  auto* end = found->second.data() + found->second.size();
  auto [parsed, failure] = std::from_chars(found->second.data(), end, number);
  return parsed == end && failure == std::errc{} ? std::optional{number} : std::nullopt;
}

std::string summary_of(schema::Health::Reader health) {
  auto summary =
    fmt::format("{} {} {}", health.getLeader().cStr(), health.getFailuresTolerated(), why_unready(health, true).empty());
  for (auto voter : health.getVoters())
    summary += fmt::format(" {}", voter);
  return summary;
}

bool is_out_of_service(const node_report& report) {
  return !report.status || !why_unready(report.status->getHealth(), true).empty();
}

/// Until its links are open, a node that has just started would record an outage of all other nodes.
bool may_be_connecting(reports_ref reports, const std::string& name) {
  auto is_starting = [&](auto& report) {
    return report.node.name == name && report.status && report.status->getUptimeMs() < connected_after_ms;
  };
  auto is_unreached = [](auto& report) { return !report.status; };
  return std::ranges::any_of(reports, is_starting) && std::ranges::any_of(reports, is_unreached);
}

} // namespace

health_source::health_source(std::shared_ptr<const cluster> config, steps::limits bounds)
  : config_{std::move(config)}, recorder_{bounds} {
  recorder_.start({.now = [this] { return elapsed(); }}, false);
}

std::string health_source::about() const {
  auto started = std::chrono::system_clock::now().time_since_epoch() - elapsed();
  return fmt::format(R"({{"kind":"node","started_ms":{},"elapsed_us":{}}})", started / std::chrono::milliseconds{1},
                     elapsed() / std::chrono::microseconds{1});
}

void health_source::serve(const context& port, const http::request& received, const responder& respond) {
  if (received.path == "/data/slot")
    return serve_history(port, number_parameter(received, "number"), respond);
  if (received.path != "/data/frames")
    return respond(http::plain_response(404, "not found"));
  viewed_until_ = elapsed() + idle_time;
  sample(port);
  respond(http::json_response(recorder_.to_json(config_->name, number_parameter(received, "from"), max_response_bytes)));
}

void health_source::on_tick(const context& port) {
  watch_own_health(port);
  if (elapsed() < viewed_until_)
    sample(port);
  else if (needs_sample_)
    sample(port, unviewed_interval);
}

void health_source::watch_own_health(const context& port) {
  if (port.nodes.empty() || !port.nodes.begin()->second || !watched_at_ || elapsed() < *watched_at_ + sample_interval)
    return;
  watched_at_.reset();
  auto finish = [this, start = elapsed()](const std::string& summary) {
    watched_at_ = start;
    if (std::exchange(own_health_, summary) == summary)
      return;
    changed_at_ = start;
    needs_sample_ = true;
  };
  port.self.request(port.nodes.begin()->second, answer_timeout, health_atom_v)
    .then([finish](const message<schema::Health>& health) { finish(summary_of(*health)); },
          [finish](const caf::error&) { finish(""); });
}

void health_source::sample(const context& port, std::chrono::seconds interval) {
  if (!sampled_at_ || elapsed() < *sampled_at_ + interval || port.nodes.empty())
    return;
  sampled_at_.reset();
  needs_sample_ = false;
  ask_members(port, std::nullopt,
              [this, start = elapsed(), own = port.nodes.size() == 1 ? port.nodes.begin()->first : ""](auto& reports) {
                sampled_at_ = start;
                needs_sample_ |= start < changed_at_ + max_unviewed_time && std::ranges::any_of(reports, is_out_of_service);
                if (!may_be_connecting(reports, own))
                  recorder_.set_health(health_json(reports, *config_, own));
              });
}

void health_source::serve_history(const context& port, std::optional<uint64_t> slot, const responder& respond) {
  if (!slot || *slot == 0)
    return respond(http::plain_response(400, "expected the number of a slot, from 1 on"));
  if (histories_ >= max_histories)
    return respond(http::plain_response(429, "too many requests for slots", "Retry-After: 1\r\n"));
  ++histories_;
  ask_members(port, slot, [this, slot, respond](auto& reports) {
    --histories_;
    respond(http::json_response(slot_json(*slot, reports)));
  });
}

/// Asks the nodes of this process and the members that they are connected with.
void health_source::ask_members(const context& port, std::optional<uint64_t> slot, const reports_handler& then) const {
  struct gathered {
    std::vector<message<schema::NodeStatus>> answers;
    size_t missing = 1; // this call itself
  };
  auto all = std::make_shared<gathered>();
  auto finish_one = [this, all, then](const caf::error& = {}) {
    if (--all->missing == 0)
      then(reports_of(all->answers));
  };
  auto on_error = [finish_one](const caf::error& why) { finish_one(why); };
  auto ask = [&self = port.self, all, slot, finish_one, on_error](const node_actor& member) {
    ++all->missing;
    auto on_answer = [all, finish_one](const message<schema::NodeStatus>& status) {
      all->answers.push_back(status);
      finish_one();
    };
    if (slot)
      self.request(member, answer_timeout, explain_atom_v, *slot).then(on_answer, on_error);
    else
      self.request(member, answer_timeout, status_atom_v).then(on_answer, on_error);
  };
  auto ask_peers = [ask, finish_one](const std::vector<caf::strong_actor_ptr>& peers) {
    for (auto& peer : peers)
      ask(caf::actor_cast<node_actor>(peer));
    finish_one();
  };
  for (auto& [name, local] : port.nodes)
    if (local) {
      ask(local);
      ++all->missing;
      port.self.request(local, answer_timeout, peers_atom_v).then(ask_peers, on_error);
    }
  finish_one();
}

/// Returns one report for each member of the latest configuration that a node knows, or for the nodes of the cluster file.
std::vector<node_report> health_source::reports_of(const std::vector<message<schema::NodeStatus>>& answers) const {
  auto nodes = config_->nodes;
  std::optional<uint64_t> latest;
  for (auto& status : answers)
    if (auto members = configuration_of(status->getMembers()); members.number() > latest && !members.nodes().empty()) {
      latest = members.number();
      nodes.clear();
      for (auto& member : members.nodes())
        nodes.push_back({member.name, member.id, {member.host, member.port}, {}, member.roles});
    }
  std::vector<node_report> reports;
  for (auto& node : nodes) {
    auto found = std::find_if(answers.begin(), answers.end(), [&](auto& status) {
      return latest ? status->getId() == node.id : status->getNode() == node.name.c_str();
    });
    reports.push_back(found == answers.end() ? node_report{node, {}, "it does not answer"} : node_report{node, *found, {}});
  }
  return reports;
}

} // namespace synod
