// Records the steps of all actors of one thread. README.md describes the format.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/events.hpp"

#include <caf/actor.hpp>
#include <caf/message.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace synod::steps {

/// Where a message comes from. A transport carries it next to the message.
struct origin {
  uint64_t step = 0;        ///< the number of the frame; 0: outside of any step, such as in a socket's callback
  std::string actor;        ///< such as "leader a"; empty with step 0
  bool is_routine = false;  ///< see `limits::steps_per_second`
  bool may_be_lost = false; ///< the message has crossed a link that may drop it
  bool is_forged = false;   ///< an interceptor has changed the message
};
using origin_ptr = std::shared_ptr<const origin>;

struct limits {
  size_t frames = 100'000; ///< the changes of older frames become the state at the start
  size_t slots = 4096;     ///< older votes and chosen values leave the tables
  /// 0: every step is recorded. Otherwise the recorder keeps windows of consecutive steps, and costs nothing between them. It
  /// also omits routine steps, such as heartbeats, except in the second after a change of leaders or nodes.
  size_t steps_per_second = 0;
  bool names_events = false; ///< frames get the names of `event_names`, so that a viewer can act on a run
};

/// Makes one frame for each step of an `observed` actor that has an effect. A frame names the message, the step that sent it,
/// and what has changed. The recorder reads these changes from the roles, so a viewer needs no rule of the protocol.
///
/// All functions must be called in the thread of the actors. Most do nothing before `start` and after `stop`.
class recorder {
public:
  struct place {
    std::string node;
    std::string role; ///< the role that the node is spawning; may be empty
  };
  struct surroundings {
    std::function<std::chrono::nanoseconds()> now;
    /// Returns the place of the running code, or `nullopt` if that must not be recorded. Without this function, the recorder
    /// follows only the actors that `adopt` names, and those that they spawn.
    std::function<std::optional<place>()> where{};
    std::shared_ptr<const cluster> names{};
    std::function<void(const std::string& line)> print{}; ///< if set, gets each step and its changes as text
  };

  explicit recorder(limits bounds = {});
  ~recorder();

  /// Starts the recording. With `observes_steps`, the recorder becomes the `step_observer` of this thread.
  void start(surroundings given, bool observes_steps = true);
  /// Ends the recording, after the present step.
  void stop();

  /// Follows a role that another thread has spawned.
  void adopt(const caf::actor& role, place where);
  bool follows(caf::actor_id actor) const;
  /// Starts the next window if it is due. Call it about twice per second.
  void on_tick();
  /// Starts the next window now, or extends the present one, because something is about to happen that a viewer waits for.
  void open_window();

  // -- from the transport ---------------------------------------------------------

  origin_ptr on_send();
  /// Runs `deliver`, which enqueues a message of this origin.
  void on_arrival(const origin_ptr& from, const std::function<void()>& deliver);
  void on_lost(const origin_ptr& from, const std::string& to, const caf::message& content);
  /// Notes whether `node` has a connection with `other`.
  void set_connected(const std::string& node, const std::string& other, bool is_connected);
  void set_cut(const std::string& from, const std::string& to, bool is_cut);

  // -- from the hosts -------------------------------------------------------------

  void on_start(const std::string& node, const std::vector<std::string>& roles);
  /// `how` continues the sentence "Node a ...", such as "is killed".
  void on_stop(const std::string& node, const std::string& how);
  void set_frozen(const std::string& node, bool is_frozen);
  void set_slow_disk(const std::string& node, bool is_slow);
  /// Records the health of all nodes. `sample` is a JSON object.
  void set_health(const std::string& sample);
  /// Adds an event to the present step.
  void on_event(const event& reported);
  /// Records something that has only a text, such as a fault.
  void note(const char* kind, const std::string& text);
  /// Records a broken invariant, also after `stop`, and ends the recording. Later steps would only be its consequences.
  void fail(const std::string& check, const std::string& text);

  // -- from the Redis clients of a viewer or of a scenario ------------------------

  /// Records a command. Returns the number of the frame, which the next functions need as `sent`.
  uint64_t on_client_send(const std::string& node, std::string_view command);
  /// Records the session and the cid that a gateway gives the command. Call it before the gateway can read the command.
  void watch_client(uint64_t sent, std::string address);
  /// `bytes` are in RESP2. They may lack the end of a long reply.
  void on_client_reply(uint64_t sent, std::string_view bytes);
  void on_missing_reply(uint64_t sent, std::string_view why);
  void on_refused_connection(uint64_t sent);

  // -- for the actions of a viewer; these need `limits::names_events` -------------

  /// Records that an action takes effect. Actions count from 1.
  void on_action(size_t number);
  /// Returns whether a frame since the latest action has this name.
  bool has_happened(std::string_view event) const;
  /// Replaces the step of this name by the loss of its message, if that `may_be_lost`. Calls `before` at that moment. The loss
  /// happens only when the actor would handle the message, so all earlier steps stay as they are.
  void lose(std::string event, std::function<void()> before);

  // -- for views ------------------------------------------------------------------

  /// Returns the recording as JSON. `title` says where it comes from. `from` may be the field `next` of an earlier result; the
  /// result then continues that one if it can. It ends with the first frame that exceeds `max_bytes`.
  std::string to_json(const std::string& title, std::optional<uint64_t> from = {}, size_t max_bytes = SIZE_MAX) const;

private:
  class implementation;
  std::unique_ptr<implementation> self_;
};

} // namespace synod::steps
