#include "synod/apps/web_ui/steps/recorder_state.hpp"

#include "synod/actors/leader/peer_view.hpp"
#include "synod/actors/role/hosting/hosted_flag.hpp"
#include "synod/apps/library/roles/role.hpp"

#include <spdlog/fmt/ranges.h>

namespace synod::steps {

namespace {

constexpr size_t max_events_of_step = 8;

std::string json_text(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string event_type_of(const nlohmann::json& frame) {
  auto kind = frame.value("kind", "") + (frame.contains("lost") ? " lost" : "");
  return event_names::type_of(kind, frame.value("sender", frame.value("node", "")), frame.value("to", frame.value("other", "")));
}

/// Adds the facts of the messages that scouts and commanders send to their leader.
message_facts all_facts_of(const caf::message& content) {
  auto facts = facts_of(content);
  if (content.match_elements<preempted>())
    facts.under = content.get_as<preempted>(0).by;
  if (content.match_elements<adopted>()) {
    facts.under = content.get_as<adopted>(0).promised;
    for (auto& entry : content.get_as<adopted>(0).pvalues)
      facts.add_slot(entry.first);
  }
  return facts;
}

/// Returns the elements of a message for a user's actor, as their `inspect` shows them. Returns nothing for Synod's own messages.
std::string fields_of(const caf::scheduled_actor& receiver, const caf::message& content) {
  if (!dynamic_cast<const basic_role*>(&receiver) && (!is_hosted(receiver) || content.size() < 2))
    return "";
  auto is_own = content.match_elements<peer>() || content.match_elements<io_completed>()
                || content.match_elements<caf::timeout_msg>() || content.match_elements<caf::atom_value>()
                || content.match_elements<message<schema::Health>>();
  return is_own ? "" : describe(content);
}

} // namespace

// -- frames ----------------------------------------------------------------------

nlohmann::json recorder::implementation::new_frame(const std::string& kind) {
  return {{"n", ++numbers}, {"t", around.now() / std::chrono::microseconds{1}}, {"kind", kind}};
}

nlohmann::json recorder::implementation::message_frame(const caf::message& content, const origin_ptr& from,
                                                       const std::string& to) {
  auto facts = all_facts_of(content);
  auto frame = new_frame(facts.kind);
  frame["to"] = to;
  if (from && from->step != 0)
    frame.update({{"cause", from->step}, {"sender", from->actor}});
  if (from && from->may_be_lost && bounds.names_events)
    frame["droppable"] = true;
  if (from && from->is_forged)
    frame["forged"] = true;
  if (facts.under)
    frame["ballot"] = name_of(*facts.under);
  if (!facts.slots.empty())
    frame["slots"] = facts.slots;
  if (!facts.text.empty())
    frame["text"] = facts.text;
  auto contents = contents_of(content);
  for (auto& range : contents.commands)
    frame["commands"].push_back(json_of(range));
  if (contents.changes_members)
    frame["members"] = true;
  if (contents.reply_type)
    frame["reply"] = contents.reply_type;
  return frame;
}

void recorder::implementation::add_loss(const caf::message& content, const origin_ptr& from, const std::string& to) {
  auto frame = message_frame(content, from, to);
  frame["lost"] = true;
  add(std::move(frame));
}

/// Adds a change to the frame, unless the entry has this value already. A null value removes the entry.
void recorder::implementation::set(json& frame, const std::string& table, const std::string& key, json value) {
  auto& entries = state[table];
  auto found = entries.find(key);
  if (found == entries.end() ? value.is_null() : found->second == value)
    return;
  frame["changes"].push_back(json::array({table, key, value}));
  if (value.is_null())
    entries.erase(found);
  else
    entries[key] = std::move(value);
}

void recorder::implementation::clear(json& frame, const std::string& table, const std::function<bool(const json&)>& selects) {
  for (auto& [key, value] : std::map{state[table]})
    if (!selects || selects(value))
      set(frame, table, key, nullptr);
}

void recorder::implementation::add(json frame) {
  if (step)
    return after_step.push_back(std::move(frame));
  if (bounds.names_events)
    frame["event"] = events.add(event_type_of(frame));
  if (bounds.frames == 0)
    return;
  ring_bytes += ring.emplace_back(json_text(frame)).size();
  while (ring.size() > bounds.frames || ring_bytes > max_ring_bytes)
    drop_oldest();
}

void recorder::implementation::drop_oldest() {
  ring_bytes -= ring.front().size();
  auto oldest = json::parse(ring.front());
  for (auto& change : oldest["changes"])
    if (auto& entries = before_ring[change[0].get<std::string>()]; change[2].is_null())
      entries.erase(change[1].get<std::string>());
    else
      entries[change[1].get<std::string>()] = change[2];
  ring.pop_front();
  ++omitted;
}

void recorder::implementation::print_changes(const json& frame) const {
  if (auto changes = frame.find("changes"); around.print && changes != frame.end())
    for (auto& change : *changes)
      around.print(
        fmt::format("  {}: {} = {}", change[0].get<std::string>(), change[1].get<std::string>(), json_text(change[2])));
}

/// Returns the round and the node, such as "1a". Adds the incarnation only if another ballot has that name.
std::string recorder::implementation::name_of(ballot number) {
  auto name = ballot_name(number, around.names.get());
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
  auto where = around.where ? around.where() : step ? std::optional{place{actors.at(step->actor).where.node, ""}} : std::nullopt;
  if (where && actors.try_emplace(spawned.id(), known_actor{*where}).second && step)
    step->spawned.emplace_back(spawned.ctrl());
}

/// Prints the step at its first effect, so that the line precedes the step's own log lines and survives a crash.
void recorder::implementation::note_effect() {
  if (std::exchange(step->has_effect, true) || !around.print)
    return;
  auto& frame = step->frame;
  auto sender = frame.contains("cause") ? fmt::format("{} (#{}) -> ", frame.value("sender", ""), frame.value("cause", 0ull)) : "";
  around.print(fmt::format("#{} {}{}: {}", frame.value("n", 0ull), sender, frame.value("to", ""), step->description));
}

origin_ptr recorder::implementation::present_origin() {
  if (!step)
    return nullptr;
  note_effect();
  if (!step->of_messages)
    step->of_messages =
      std::make_shared<origin>(origin{step->frame["n"].get<uint64_t>(), actors.at(step->actor).name, step->is_routine});
  return step->of_messages;
}

void recorder::implementation::with_cause(const cause& earlier, bool is_forged, const std::function<void()>& send) {
  auto from = std::static_pointer_cast<const origin>(earlier);
  if (from && is_forged)
    from = std::make_shared<origin>(origin{.step = from->step, .actor = from->actor, .is_forged = true});
  auto* before = std::exchange(arriving, &from);
  send();
  arriving = before;
}

/// A mailbox may drop its elements. The entry of such an element is replaced when its address is used again.
void recorder::implementation::on_enqueue(const caf::scheduled_actor& to, const caf::mailbox_element& element) {
  if (auto from = arriving ? *arriving : present_origin(); actors.contains(to.id()))
    origins[&element] = std::move(from);
}

bool recorder::implementation::begin_step(caf::scheduled_actor& self, caf::mailbox_element* element) {
  if (step) {
    ++step->depth;
    return true;
  }
  auto entry = origins.extract(element);
  if (!actors.contains(self.id()) || !is_recordable())
    return true;
  auto from = entry ? entry.mapped() : nullptr;
  auto content = element ? element->copy_content_to_message() : caf::message{};
  if (loses(self, content, from))
    return false;
  start_step(self, element ? &content : nullptr, from);
  return true;
}

bool recorder::implementation::loses(caf::scheduled_actor& self, const caf::message& content, const origin_ptr& from) {
  if (!loss || !from || !from->may_be_lost
      || events.next(event_names::type_of(facts_of(content).kind, from->actor, name_of(self))) != loss->event)
    return false;
  std::exchange(loss, std::nullopt)->before();
  add_loss(content, from, name_of(self));
  return true;
}

/// `content` is null for the first step.
void recorder::implementation::start_step(caf::scheduled_actor& self, const caf::message* content, const origin_ptr& from) {
  step = {self.id(), content ? message_frame(*content, from, name_of(self)) : new_frame("begin"), !content};
  auto& frame = step->frame;
  if (!content)
    frame["to"] = name_of(self);
  else if (auto fields = frame.contains("text") ? "" : fields_of(self, *content); !fields.empty())
    frame["text"] = printable(with_short_ballots(fields, around.names.get()), max_text_characters / 2);
  step->is_routine = has_windows() && (from ? from->is_routine : true) && !starts_work(frame, self);
  if (around.print)
    step->description = content ? describe(*content) + (frame.contains("forged") ? " FORGED" : "") : frame.value("kind", "");
  if (from || (has_windows() && !step->is_routine && content))
    note_effect();
}

void recorder::implementation::end_step(caf::scheduled_actor& self) {
  if (!step || --step->depth > 0)
    return;
  if (is_recordable()) { // The node may have stopped during the step.
    read_state(self);
    for (auto& child : step->spawned)
      read_state(static_cast<caf::scheduled_actor&>(*child->get()));
  }
  if (step->frame.contains("changes")) {
    note_effect();
    if (step->of_messages)
      step->of_messages->is_routine = false;
  }
  print_changes(step->frame);
  if (self.getf(caf::abstract_actor::is_shutting_down_flag))
    actors.erase(self.id());
  auto ended = *std::exchange(step, std::nullopt);
  auto is_kept = keeps(ended);
  if (is_kept)
    add(std::move(ended.frame));
  for (auto& frame : std::exchange(after_step, {}))
    add(std::move(frame));
  if (is_kept && has_windows())
    count_step();
}

// -- the interface ----------------------------------------------------------------

recorder::recorder(limits bounds) : self_{std::make_unique<implementation>(bounds)} {}

recorder::~recorder() {
  stop();
}

void recorder::start(surroundings given, bool observes_steps) {
  self_->around = std::move(given);
  self_->is_on = true;
  if (observes_steps)
    step_observer::current = self_.get();
  open_window();
}

void recorder::stop() {
  self_->is_on = false;
  if (step_observer::current == self_.get())
    step_observer::current = nullptr;
}

bool recorder::follows(caf::actor_id actor) const {
  return self_->actors.contains(actor);
}

origin_ptr recorder::on_send() {
  return self_->is_on ? std::static_pointer_cast<const origin>(self_->present_cause()) : nullptr;
}

void recorder::on_arrival(const origin_ptr& from, const std::function<void()>& deliver) {
  auto* before = std::exchange(self_->arriving, &from);
  deliver();
  self_->arriving = before;
}

void recorder::on_lost(const origin_ptr& from, const std::string& to, const caf::message& content) {
  if (self_->is_on && from)
    self_->add_loss(content, from, to);
}

void recorder::set_connected(const std::string& node, const std::string& other, bool is_connected) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame(is_connected ? "connected" : "disconnected");
  frame.update({{"node", node}, {"other", other}});
  self_->set(frame, "links", node + " " + other, is_connected ? nlohmann::json(true) : nullptr);
  self_->add(std::move(frame));
}

void recorder::set_cut(const std::string& from, const std::string& to, bool is_cut) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame(is_cut ? "cut" : "repaired");
  frame.update({{"node", from}, {"other", to}});
  self_->set(frame, "cuts", from + " " + to, is_cut ? nlohmann::json(true) : nullptr);
  self_->add(std::move(frame));
}

void recorder::on_start(const std::string& node, const std::vector<std::string>& roles) {
  if (!self_->is_on)
    return;
  self_->show_routine();
  auto frame = self_->new_frame("node starts");
  frame["node"] = node;
  self_->set(frame, "roles", node, roles);
  self_->set(frame, "nodes", node, "up");
  self_->add(std::move(frame));
}

/// The acceptor's tables stay, because they describe its disk. Its next start reads them again.
void recorder::on_stop(const std::string& node, const std::string& how) {
  auto& nodes = self_->state["nodes"];
  if (!self_->is_on || !nodes.contains(node) || nodes.at(node) == "down")
    return;
  self_->show_routine();
  auto frame = self_->new_frame("node stops");
  frame.update({{"node", node}, {"text", self_->text_of(how)}});
  self_->set(frame, "nodes", node, "down");
  for (auto& table : {"leader " + node, "replica " + node, "replica " + node + " decisions"})
    self_->clear(frame, table);
  self_->clear(frame, "entries", [&](auto& entry) { return entry["node"] == node; });
  self_->clear(frame, "children", [&](auto& child) { return child["node"] == node; });
  std::erase_if(self_->actors, [&](auto& entry) {
    return entry.second.where.node == node && !(self_->step && self_->step->actor == entry.first);
  });
  self_->add(std::move(frame));
}

void recorder::set_frozen(const std::string& node, bool is_frozen) {
  auto& nodes = self_->state["nodes"];
  if (!self_->is_on || !nodes.contains(node) || nodes.at(node) != (is_frozen ? "up" : "frozen"))
    return;
  auto frame = self_->new_frame(is_frozen ? "node freezes" : "node resumes");
  frame["node"] = node;
  self_->set(frame, "nodes", node, is_frozen ? "frozen" : "up");
  self_->add(std::move(frame));
}

void recorder::set_slow_disk(const std::string& node, bool is_slow) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame(is_slow ? "disk slows" : "disk recovers");
  frame["node"] = node;
  self_->set(frame, "slow disks", node, is_slow ? nlohmann::json(true) : nullptr);
  self_->add(std::move(frame));
}

void recorder::set_health(const std::string& sample) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame("health sample");
  self_->set(frame, "health", "sample", nlohmann::json::parse(sample));
  self_->add(std::move(frame));
}

void recorder::on_event(const event& reported) {
  if (!self_->is_on || !self_->step || self_->step->frame["events"].size() >= max_events_of_step)
    return;
  constexpr const char* kinds[] = {"ignored", "refused", "delayed", "changed"};
  self_->note_effect();
  auto fields = nlohmann::json::object();
  for (auto& field : reported.fields)
    fields[field.name] = std::visit([this](auto value) { return self_->text_of(value); }, field.value);
  self_->step->frame["events"].push_back({{"kind", kinds[static_cast<int>(reported.kind)]},
                                          {"subject", reported.subject},
                                          {"reason", self_->text_of(reported.reason)},
                                          {"fields", fields}});
}

void recorder::note(const char* kind, const std::string& text) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame(kind);
  frame["text"] = self_->text_of(text);
  self_->add(std::move(frame));
}

void recorder::fail(const std::string& check, const std::string& text) {
  auto frame = self_->new_frame("broken");
  frame.update({{"check", check}, {"text", self_->text_of(with_short_ballots(text, self_->around.names.get()))}});
  if (self_->step) {
    self_->note_effect();
    frame["cause"] = self_->step->frame["n"];
  }
  self_->add(std::move(frame));
  stop();
}

void recorder::on_action(size_t number) {
  if (!self_->is_on)
    return;
  auto frame = self_->new_frame("branch");
  frame["action"] = number;
  self_->add(std::move(frame));
  self_->events.on_action();
}

bool recorder::has_happened(std::string_view event) const {
  return self_->events.has_happened(event);
}

void recorder::lose(std::string event, std::function<void()> before) {
  self_->loss = {std::move(event), std::move(before)};
}

std::string recorder::to_json(const std::string& title, std::optional<uint64_t> from, size_t max_bytes) const {
  auto& ring = self_->ring;
  auto end = self_->omitted + ring.size();
  auto continues = from && *from >= self_->omitted && *from <= end;
  auto next = continues ? *from : self_->omitted;
  auto text = fmt::format(R"({{"title":{},"omitted":{},"before":{},"frames":[)", json_text(title), self_->omitted,
                          continues ? "null" : json_text(self_->before_ring));
  for (auto* separator = ""; next < end && (*separator == 0 || text.size() < max_bytes); separator = ",\n")
    text.append(separator).append(ring[next++ - self_->omitted]);
  return text += fmt::format(R"(],"next":{},"end":{}}})", next, end);
}

} // namespace synod::steps
