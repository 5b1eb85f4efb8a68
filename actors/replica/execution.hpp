// The replicated state, and how decided batches move it on.
#pragma once

#include "synod/actors/replica/response_writer.hpp"
#include "synod/actors/replica/sessions.hpp"
#include "synod/actors/role/state_machine.hpp"
#include "synod/messages/batch.hpp"
#include "synod/messages/roles.hpp"

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

namespace synod {

/// `state` and `slot_out` of the paper's figure 1: what the decided values below slot_out lead to, the same at every replica
/// that has performed as many. Exactly this is the unit of a snapshot.
struct replicated_state {
  std::unique_ptr<state_machine> machine;
  session_table sessions;
  int64_t log_time = 0; ///< milliseconds since 1970: the highest time that a performed batch carries
  slot_number slot_out = 1;
  configurations members = {}; ///< those that were decided; empty: what this replica begins with is not known yet
  uint64_t window = 1;         ///< WINDOW: one that is decided at slot s rules from s + WINDOW on
  uint64_t commands_failed = 0;
};

/// Performs decided batches, each in its slot's turn: openings, commands whose turn it is, transactions. A session that a batch
/// opens has the id slot * max_requests + its place in the batch, so no id is ever used twice.
///
/// Every command goes to the state machine; only where a client waits is its reply built.
///
/// A command whose `apply` throws has failed: every replica gives this result, and earlier changes of the command stay. Where
/// memory or the system was at fault, or nobody knows what, the exception is passed on: it may be this host's alone.
class execution {
public:
  /// Takes the replies to commands.
  class replies : public reply_sink<commands_format> {
  public:
    /// Whether a client waits here for this session's replies. The messages that follow are for this client.
    virtual bool wanted(uint64_t session) = 0;
  };

  /// The result of a request, for those who keep requests and sessions.
  struct outcome {
    enum class kind {
      opened,     ///< a session for the client's `number`; session 0: there are as many as there may be
      configured, ///< a configuration was decided
      performed,  ///< the session's commands below `number`, a cid
      too_early,  ///< the session's commands from `number` on were skipped, because earlier ones are missing
      ended,      ///< the session
    };
    kind what;
    uint64_t session = 0;
    uint64_t number = 0;

    bool operator==(const outcome&) const = default;
  };

  explicit execution(replicated_state initial);
  virtual ~execution() = default;

  /// Performs the batch that is decided for slot_out (R2, R3), and moves slot_out on. Returns what became of its requests, in
  /// their order.
  virtual std::vector<outcome> perform(const message<schema::Pvalue>& decided, replies& to);

  /// Answers a query's operations from the one at `first` on, from the present state, as far as the client has room. Gives the
  /// operation to go on with, which may be answered from a later state; only versions are told together with what they are the
  /// versions of.
  unsigned answer(schema::Query::Reader asked, unsigned first, reply_sink<query_format>& sink);

  /// Returns the version of the rules of the last batch, or 0 if none was performed since the start.
  uint16_t rules() const { return rules_; }

  /// Goes on from another state, of a snapshot; gives back the one that it had.
  replicated_state install(replicated_state later) { return std::exchange(state_, std::move(later)); }

  const replicated_state& state() const { return state_; }
  replicated_state& state() { return state_; }
  slot_number slot_out() const { return state_.slot_out; }
  const session_table& sessions() const { return state_.sessions; }

  const configurations& members() const { return state_.members; }

  /// Whether all that the request asks for was performed already: it was sent more than once, and would only take up a slot.
  bool is_performed(schema::Request::Reader x) const;

  /// Called with what is to be known of a command that has failed.
  std::function<void(const std::string& text)> on_failed;

  uint64_t commands_performed() const { return performed_; }
  uint64_t commands_skipped() const { return skipped_; }
  uint64_t reads() const { return reads_; }

private:
  void perform_configuration(schema::Configuration::Reader x);
  void open(schema::Open::Reader x, uint64_t id, std::vector<outcome>& outcomes);
  void perform_commands(schema::Commands::Reader x, replies& to, std::vector<outcome>& outcomes);
  template <class Use>
  void for_each(schema::Operations::Reader all, unsigned first, Use use);
  void apply(uint64_t session, uint64_t cid, bool keep_result, const operation& x, reply answer);
  void apply_operation(uint64_t session, const operation& x, reply answer);
  void apply_transaction(const operation& x, reply answer);
  std::string refusal_of(arguments command) const;
  void apply_command(arguments command, reply answer);
  template <class Perform>
  bool succeeds(arguments command, reply answer, Perform perform) const;
  void tell_versions(arguments keys, reply answer) const;
  void answer_operation(const operation& x, reply answer) const;

  replicated_state state_;
  struct text_hash {
    using is_transparent = void;
    size_t operator()(std::string_view x) const { return std::hash<std::string_view>{}(x); }
  };
  std::unordered_map<std::string, command_spec, text_hash, std::equal_to<>> commands_; // of the state machine
  uint16_t rules_ = 0;                                                                 // of the batch that is performed
  bool fails_ = false;                                                                 // its commands do
  std::array<operation, state_machine::max_prefetched> ahead_;                         // read, and not performed yet
  std::vector<arguments> prefetched_;
  uint64_t performed_ = 0;
  uint64_t skipped_ = 0;
  uint64_t reads_ = 0;
};

} // namespace synod
