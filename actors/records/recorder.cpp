#include "synod/actors/records/recorder_state.hpp"

#include "synod/actors/role/internal/hosted_flag.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod::records {

namespace {

constexpr size_t max_events_of_step = 8;

std::string json_text(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

} // namespace

// -- records ----------------------------------------------------------------------

nlohmann::json recorder::implementation::new_record(const std::string& kind) {
  return {{"n", ++numbers}, {"t", around.now() / std::chrono::microseconds{1}}, {"kind", kind}};
}

nlohmann::json recorder::implementation::message_record(const caf::message& content, const origin_ptr& from,
                                                        const std::string& to) {
  auto facts = facts_of(content);
  auto record = new_record(facts.kind);
  record["to"] = to;
  if (from && from->step != 0)
    record.update({{"cause", from->step}, {"sender", from->actor}});
  if (facts.under)
    record["ballot"] = name_of(*facts.under);
  if (!facts.slots.empty())
    record["slots"] = facts.slots;
  if (!facts.text.empty())
    record["text"] = facts.text;
  return record;
}

/// Adds a change to the record, unless the entry has this value already. A null value removes the entry.
void recorder::implementation::set(json& record, const std::string& table, const std::string& key, json value) {
  auto& entries = state[table];
  auto found = entries.find(key);
  if (found == entries.end() ? value.is_null() : found->second == value)
    return;
  record["changes"].push_back(json::array({table, key, value}));
  if (value.is_null())
    entries.erase(found);
  else
    entries[key] = std::move(value);
}

void recorder::implementation::clear(json& record, const std::string& table, const std::function<bool(const json&)>& selects) {
  for (auto& [key, value] : std::map{state[table]})
    if (!selects || selects(value))
      set(record, table, key, nullptr);
}

void recorder::implementation::add(json record) {
  if (step)
    return after_step.push_back(std::move(record));
  ring.push_back(json_text(record));
  if (ring.size() <= capacity)
    return;
  auto oldest = json::parse(ring.front());
  for (auto& change : oldest["changes"])
    if (auto& entries = before_ring[change[0].get<std::string>()]; change[2].is_null())
      entries.erase(change[1].get<std::string>());
    else
      entries[change[1].get<std::string>()] = change[2];
  ring.pop_front();
  ++omitted;
}

/// Returns the round and the node, such as "1a". Adds the incarnation only if another ballot has that name.
std::string recorder::implementation::name_of(ballot number) {
  auto name = std::to_string(number.round) + name_or_id(number.leader, around.names.get());
  return ballots.try_emplace(name, number).first->second == number ? name : fmt::format("{}.{}", name, number.incarnation);
}

nlohmann::json recorder::implementation::names_of(const node_set& nodes) const {
  auto names = json::array();
  for (auto node : nodes)
    names.push_back(name_or_id(node, around.names.get()));
  return names;
}

// -- steps ------------------------------------------------------------------------

void recorder::implementation::on_spawn(caf::scheduled_actor& spawned) {
  auto where = around.where();
  if (where && actors.try_emplace(spawned.id(), known_actor{*where}).second && step)
    step->spawned.emplace_back(spawned.ctrl());
}

origin_ptr recorder::implementation::present_origin() {
  if (!step)
    return nullptr;
  step->has_effect = true;
  return std::make_shared<const origin>(origin{step->record["n"].get<uint64_t>(), actors.at(step->actor).name});
}

/// A mailbox may drop its elements. The entry of such an element is replaced when its address is used again.
void recorder::implementation::on_enqueue(const caf::scheduled_actor&, const caf::mailbox_element& element) {
  origins[&element] = arriving ? *arriving : present_origin();
}

void recorder::implementation::begin_step(caf::scheduled_actor& self, caf::mailbox_element* element) {
  if (step) {
    ++step->depth;
    return;
  }
  auto from = origins.extract(element);
  if (!actors.contains(self.id()) || !around.where())
    return;
  if (!element) {
    step = {self.id(), new_record("begin"), true, false};
    step->record["to"] = name_of(self);
    return;
  }
  auto content = element->copy_content_to_message();
  auto sender = from ? from.mapped() : nullptr;
  step = {self.id(), message_record(content, sender, name_of(self)), false, sender != nullptr};
  if (is_hosted(self) && !step->record.contains("text") && content.size() > 1)
    step->record["text"] = printable(caf::to_string(content), max_text_characters / 4);
}

void recorder::implementation::end_step(caf::scheduled_actor& self) {
  if (!step || --step->depth > 0)
    return;
  if (around.where()) { // The node may have stopped during the step.
    read_state(self);
    for (auto& child : step->spawned)
      read_state(static_cast<caf::scheduled_actor&>(*child->get()));
  }
  if (self.getf(caf::abstract_actor::is_shutting_down_flag))
    actors.erase(self.id());
  auto ended = *std::exchange(step, std::nullopt);
  if (ended.has_effect || ended.record.contains("changes"))
    add(std::move(ended.record));
  for (auto& record : std::exchange(after_step, {}))
    add(std::move(record));
}

// -- the interface ----------------------------------------------------------------

recorder::recorder(size_t capacity) : self_{std::make_unique<implementation>(capacity)} {}

recorder::~recorder() {
  stop();
}

void recorder::start(surroundings given) {
  self_->around = std::move(given);
  self_->is_on = true;
  step_observer::current = self_.get();
}

void recorder::stop() {
  if (std::exchange(self_->is_on, false))
    step_observer::current = nullptr;
}

origin_ptr recorder::on_send() {
  return self_->is_on ? self_->present_origin() : nullptr;
}

void recorder::on_arrival(const origin_ptr& from, const std::function<void()>& deliver) {
  auto* before = std::exchange(self_->arriving, &from);
  deliver();
  self_->arriving = before;
}

void recorder::on_lost(const origin_ptr& from, const std::string& to, const caf::message& content) {
  if (!self_->is_on || !from)
    return;
  auto record = self_->message_record(content, from, to);
  record["lost"] = true;
  self_->add(std::move(record));
}

void recorder::set_connected(const std::string& node, const std::string& other, bool is_connected) {
  if (!self_->is_on)
    return;
  auto record = self_->new_record(is_connected ? "connected" : "disconnected");
  record.update({{"node", node}, {"other", other}});
  self_->set(record, "links", node + " " + other, is_connected ? nlohmann::json(true) : nullptr);
  self_->add(std::move(record));
}

void recorder::set_cut(const std::string& from, const std::string& to, bool is_cut) {
  if (!self_->is_on)
    return;
  auto record = self_->new_record(is_cut ? "cut" : "repaired");
  record.update({{"node", from}, {"other", to}});
  self_->set(record, "cuts", from + " " + to, is_cut ? nlohmann::json(true) : nullptr);
  self_->add(std::move(record));
}

void recorder::on_start(const std::string& node, const std::vector<std::string>& roles) {
  if (!self_->is_on)
    return;
  auto record = self_->new_record("node starts");
  record["node"] = node;
  self_->set(record, "roles", node, roles);
  self_->set(record, "nodes", node, "up");
  self_->add(std::move(record));
}

/// The acceptor's tables stay, because they describe its disk. Its next start reads them again.
void recorder::on_stop(const std::string& node, const std::string& how) {
  auto& nodes = self_->state["nodes"];
  if (!self_->is_on || !nodes.contains(node) || nodes.at(node) == "down")
    return;
  auto record = self_->new_record("node stops");
  record.update({{"node", node}, {"text", self_->text_of(how)}});
  self_->set(record, "nodes", node, "down");
  for (auto& table : {"leader " + node, "replica " + node, "replica " + node + " decisions"})
    self_->clear(record, table);
  self_->clear(record, "children", [&](auto& child) { return child["node"] == node; });
  std::erase_if(self_->actors, [&](auto& entry) {
    return entry.second.where.node == node && !(self_->step && self_->step->actor == entry.first);
  });
  self_->add(std::move(record));
}

void recorder::set_frozen(const std::string& node, bool is_frozen) {
  auto& nodes = self_->state["nodes"];
  if (!self_->is_on || !nodes.contains(node) || nodes.at(node) != (is_frozen ? "up" : "frozen"))
    return;
  auto record = self_->new_record(is_frozen ? "node freezes" : "node resumes");
  record["node"] = node;
  self_->set(record, "nodes", node, is_frozen ? "frozen" : "up");
  self_->add(std::move(record));
}

void recorder::on_event(const event& reported) {
  if (!self_->is_on || !self_->step || self_->step->record["events"].size() >= max_events_of_step)
    return;
  constexpr const char* kinds[] = {"ignored", "refused", "delayed", "changed"};
  self_->step->has_effect = true;
  auto fields = nlohmann::json::object();
  for (auto& field : reported.fields)
    fields[field.name] = std::visit([this](auto value) { return self_->text_of(value); }, field.value);
  self_->step->record["events"].push_back({{"kind", kinds[static_cast<int>(reported.kind)]},
                                           {"subject", reported.subject},
                                           {"reason", self_->text_of(reported.reason)},
                                           {"fields", fields}});
}

void recorder::note(const char* kind, const std::string& text) {
  if (!self_->is_on)
    return;
  auto record = self_->new_record(kind);
  record["text"] = self_->text_of(text);
  self_->add(std::move(record));
}

void recorder::fail(const std::string& text) {
  self_->is_on = true;
  note("broken", text);
  stop();
}

std::string recorder::to_json(const std::string& title) const {
  return fmt::format(R"({{"title":{},"omitted":{},"before":{},"records":[{}]}})", json_text(title), self_->omitted,
                     json_text(self_->before_ring), fmt::join(self_->ring, ",\n"));
}

} // namespace synod::records
