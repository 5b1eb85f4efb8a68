// The places at which users' roles watch the built-in roles of their node, and intercept their messages.
#pragma once

#include "synod/actors/role/paxos_event.hpp"
#include "synod/messages/batch.hpp"

#include <caf/all.hpp>

#include <atomic>
#include <vector>

namespace synod {

/// Connects the built-in roles of one node with its observers and its interceptor. Without such roles, an event costs one test of
/// a mask, and a message two tests of a pointer. Use it in the thread of the roles; only `interceptor` is thread-safe.
class paxos_hooks {
public:
  class event_sink {
  public:
    /// Runs within a step of a built-in role, so it must not call a user's code. `node`, `number` and `time` are not set.
    virtual void on_event(const paxos_event& event) = 0;

  protected:
    ~event_sink() = default;
  };

  /// Takes the paper's messages out of their way.
  class diversion {
  public:
    /// `to` is the node of `receiver`, or 0 if the sender knows only the handle.
    virtual void divert_sent(caf::strong_actor_ptr sender, node_id to, caf::strong_actor_ptr receiver, caf::message content) = 0;
    /// Returns false if `receiver` must get the element now. Requires `is_paxos_message` or `must_follow_values`.
    virtual bool divert_received(caf::abstract_actor& receiver, caf::mailbox_element& element) = 0;

  protected:
    ~diversion() = default;
  };

  /// Shows the simulator's checks what the built-in roles see, which differs from what its network carries.
  class checker {
  public:
    virtual void on_sent(const caf::message& content) = 0;
    virtual void on_delivered(const caf::message& content) = 0;
    /// The interceptor has held, dropped, repeated or relayed a message.
    virtual void on_disturbed() = 0;
    virtual void on_forged() = 0;

  protected:
    ~checker() = default;
  };

  // -- for the built-in roles

  bool wants(paxos_event::kind what) const { return wanted_kinds_ >> what & 1; }
  /// `pvalue` may be null.
  void report(paxos_event::kind what, ballot under, slot_number slot = 0, const message<schema::Pvalue>& pvalue = {}) const {
    if (wants(what)) [[unlikely]]
      for (auto digest = pvalue ? fingerprint(pvalue->getValue()) : 0; auto* sink : sinks_)
        sink->on_event({.what = what, .under = under, .slot = slot, .digest = digest});
  }

  /// Sends one of the paper's messages or its reminder in the name of `sender`, for a scout or commander.
  template <class Sender, class Receiver, class... Ts>
  void send_as(const Sender& sender, node_id to, const Receiver& receiver, Ts&&... content) const {
    if (auto* diverting = interceptor()) [[unlikely]]
      return diverting->divert_sent(caf::actor_cast<caf::strong_actor_ptr>(sender), to,
                                    caf::actor_cast<caf::strong_actor_ptr>(receiver),
                                    caf::make_message(std::forward<Ts>(content)...));
    caf::send_as(sender, receiver, std::forward<Ts>(content)...);
  }

  // -- for users' roles and the simulator

  /// The sink gets at least the events of `kinds`, which has a bit for each kind, until it is removed.
  void add_sink(event_sink& sink, uint32_t kinds) {
    remove_sink(sink);
    sinks_.push_back(&sink);
    wanted_kinds_ |= kinds;
  }
  void remove_sink(event_sink& sink) { std::erase(sinks_, &sink); }

  /// Returns null if the node has no running interceptor.
  diversion* interceptor() const { return interceptor_.load(std::memory_order_acquire); }
  void set_interceptor(diversion* diverting) { interceptor_ = diverting; }

  checker* simulator = nullptr; ///< null on real nodes

private:
  uint32_t wanted_kinds_ = 0;
  std::vector<event_sink*> sinks_;
  std::atomic<diversion*> interceptor_ = nullptr;
};

} // namespace synod
