// The private part of the recorder. It is apart so that its users do not compile the JSON library.
#pragma once

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/apps/web_ui/steps/event_names.hpp"
#include "synod/apps/web_ui/steps/message_contents.hpp"
#include "synod/apps/web_ui/steps/recent_commands.hpp"
#include "synod/apps/web_ui/steps/recorder.hpp"

#include <nlohmann/json.hpp>

#include <deque>
#include <map>
#include <set>
#include <unordered_map>

namespace synod {
class acceptor;
class basic_role;
class commander;
class replica;
} // namespace synod

namespace synod::steps {

class recorder::implementation final : public step_observer {
public:
  using json = nlohmann::json;
  using tables = std::map<std::string, std::map<std::string, json>>;

  static constexpr size_t max_text_characters = 400;
  static constexpr size_t max_ring_bytes = 64u << 20;

  struct known_actor {
    place where;
    std::string name{};                  // set after its constructor
    caf::weak_actor_ptr adopted{};       // null for other actors
    std::set<slot_number> not_durable{}; // of an acceptor
    uint64_t accepts = 0;                // of an acceptor
    slot_number first_kept = 1;          // of an acceptor
    slot_number previewed_at = 0;        // of a replica: its slot_out when its values were read
  };
  /// The value of a commander, and the acceptors that have it on disk.
  struct proposal {
    std::string value;
    node_set acceptors;
    node_set voters{};
    bool is_housekeeping = false; // has only sessions or the time
  };
  struct running_step {
    caf::actor_id actor;
    json frame;
    bool is_first;
    bool is_routine = false;
    bool has_effect = false;
    std::shared_ptr<origin> of_messages{}; // null until the step sends one
    std::string description{};             // of the message, for `print`
    std::vector<caf::strong_actor_ptr> spawned{};
    unsigned depth = 1; // A user's role may derive from an observed class.
  };
  struct watched_client {
    uint64_t sent; // the number of its frame
    std::optional<command_id> latest{};
  };
  struct planned_loss {
    std::string event;
    std::function<void()> before;
  };

  explicit implementation(limits given) : bounds{given} {}

  // recorder.cpp
  void on_spawn(caf::scheduled_actor& spawned) override;
  void on_enqueue(const caf::scheduled_actor& to, const caf::mailbox_element& element) override;
  bool begin_step(caf::scheduled_actor& self, caf::mailbox_element* element) override;
  void end_step(caf::scheduled_actor& self) override;
  cause present_cause() override { return arriving ? *arriving : present_origin(); }
  void with_cause(const cause& earlier, bool is_forged, const std::function<void()>& send) override;
  void start_step(caf::scheduled_actor& self, const caf::message* content, const origin_ptr& from);
  bool loses(caf::scheduled_actor& self, const caf::message& content, const origin_ptr& from);
  void add_loss(const caf::message& content, const origin_ptr& from, const std::string& to);
  void note_effect();
  bool is_recordable() const { return !around.where || around.where(); }
  origin_ptr present_origin();
  json new_frame(const std::string& kind);
  json message_frame(const caf::message& content, const origin_ptr& from, const std::string& to);
  void set(json& frame, const std::string& table, const std::string& key, json value);
  void clear(json& frame, const std::string& table, const std::function<bool(const json&)>& selects = {});
  void add(json frame);
  void drop_oldest();
  void print_changes(const json& frame) const;
  std::string name_of(ballot number);
  std::string text_of(std::integral auto number) const { return std::to_string(number); }
  std::string text_of(std::string_view text) const { return printable(text, max_text_characters); }
  std::string text_of(ballot number) { return name_of(number); }
  std::string text_of(node_ref node) const { return name_or_id(node.id, around.names.get()); }
  json names_of(const node_set& nodes) const;

  // recorder_clients.cpp
  static json json_of(const message_contents::range& commands);
  bool watches_clients() const override { return !watched.empty(); }
  void on_operation(std::string_view client_address, const command_id& sent) override;
  void end_command(uint64_t sent, const char* reply_type, std::string_view text);

  // recorder_roles.cpp
  const std::string& name_of(caf::scheduled_actor& actor);
  void read_state(caf::scheduled_actor& actor);
  void read_acceptor(const acceptor& role, known_actor& known);
  void read_vote(const acceptor& role, known_actor& known, slot_number slot);
  void read_entries(basic_role& role, const known_actor& known);
  void read_commander(const commander& child, const known_actor& known);
  void read_replica(const replica& role, known_actor& known);
  void record_if_chosen(slot_number slot, ballot under);

  // recorder_windows.cpp
  bool has_windows() const { return bounds.steps_per_second > 0; }
  static bool starts_work(const json& frame, const caf::scheduled_actor& self);
  bool keeps(const running_step& ended);
  void count_step();
  void resume();
  void show_routine();

  limits bounds;
  surroundings around;
  bool is_on = false;
  uint64_t numbers = 0;
  uint64_t omitted = 0;
  uint64_t latest_configuration = 0;
  std::deque<std::string> ring; // of JSON texts
  size_t ring_bytes = 0;
  tables before_ring;
  tables state;

  std::unordered_map<caf::actor_id, known_actor> actors;
  std::unordered_map<const caf::mailbox_element*, origin_ptr> origins; // of the messages in mailboxes
  const origin_ptr* arriving = nullptr;
  std::optional<running_step> step;
  std::vector<json> after_step; // frames that were made during the step
  std::map<std::string, ballot> ballots;
  std::map<std::pair<slot_number, ballot>, proposal> proposals;
  std::map<std::string, std::set<slot_number>> votes; // the keys of each acceptor's table
  recent_commands commands;
  std::map<std::string, watched_client, std::less<>> watched; // by address
  event_names events;
  std::optional<planned_loss> loss;

  double allowance = 0; // steps that the present or the next window may have
  std::chrono::nanoseconds refilled_at{0};
  std::chrono::nanoseconds routine_until{0};
  std::optional<std::chrono::nanoseconds> paused_at; // set between two windows
};

} // namespace synod::steps
