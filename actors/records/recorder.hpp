// Records the steps of all actors of one thread. README.md describes the format.
#pragma once

#include "synod/actors/role/cluster.hpp"
#include "synod/actors/role/events.hpp"

#include <caf/message.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace synod::records {

/// Where a message comes from. A transport carries it next to the message.
struct origin {
  uint64_t step = 0; ///< the number of the record; 0: outside of any step, such as in a socket's callback
  std::string actor; ///< such as "leader a"; empty with step 0
};
using origin_ptr = std::shared_ptr<const origin>;

/// Makes one record for each step of an `observed` actor that has an effect. A record names the message, the step that sent it,
/// and what has changed. The recorder reads these changes from the roles, so a viewer needs no rule of the protocol.
///
/// Bound: the latest `capacity` records are kept. The changes of older records become the state at the start.
///
/// All functions must be called in the thread of the actors. Most do nothing before `start` and after `stop`.
class recorder {
public:
  static constexpr size_t default_capacity = 100'000;

  struct place {
    std::string node;
    std::string role; ///< the role that the node is spawning; may be empty
  };
  struct surroundings {
    std::function<std::chrono::nanoseconds()> now;
    std::function<std::optional<place>()> where; ///< of the running code; `nullopt` if that must not be recorded
    std::shared_ptr<const cluster> names;
  };

  explicit recorder(size_t capacity = default_capacity);
  ~recorder();

  /// Makes the recorder the `step_observer` of this thread.
  void start(surroundings given);
  /// Ends the recording, after the present step.
  void stop();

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
  /// Adds an event to the present step.
  void on_event(const event& reported);
  /// Records something that has only a text, such as a fault.
  void note(const char* kind, const std::string& text);
  /// Records a broken invariant, also after `stop`, and ends the recording. Later steps would only be its consequences.
  void fail(const std::string& text);

  /// Returns the recording as JSON. `title` says where it comes from.
  std::string to_json(const std::string& title) const;

private:
  class implementation;
  std::unique_ptr<implementation> self_;
};

} // namespace synod::records
