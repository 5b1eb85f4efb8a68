// A simulated application that uses the client library.
#pragma once

#include "client_endpoint.hpp"
#include "workload_client.hpp"

#include "synod/actors/client/client.hpp"

#include <map>

namespace synod::simulation {

/// Drives a real `client` actor (actors/client/) in its own simulated process. Despite replica failures, that actor must have
/// each write performed once, in order, and return its result. Pauses while `plan::pipeline` requests are in flight.
class session_client : public workload_client, public participant {
public:
  session_client(stage& on, uint32_t index, record_book& book);
  // participant
  const std::string& name() const override { return name_; }
  bool alive() const override { return true; }
  const std::vector<role>& roles() const override { return roles_; }
  void on_peer(uint32_t other, const std::string& name, const caf::strong_actor_ptr& handle) override;

  // workload_client
  void start() override;
  void ask_last() override;
  std::string waits_for() const override;
  void end_process() override;

private:
  class host_environment;

  /// A request in flight to the client actor.
  struct request {
    std::vector<place> operations;      // one reply each
    std::vector<std::string> watched{}; // keys for the next transaction; an extra reply has their versions
    bool last = false;                  // the final write
  };

  void take(uint64_t number, const caf::message& content);
  void on_replies(const request& asked, const message<schema::Replies>& told);
  void on_fault(const request& asked, const caf::error& why);

  void next();
  void ask();
  void ask_write();
  void ask_of_user();
  void ask_writes(std::vector<std::pair<unsigned, operation>>&& drawn);
  void ask_last_write();
  void ask_read(unsigned group, operation x);
  void look_at(unsigned group);
  void ask_checked(const request& looked, schema::Reply::Reader versions);
  template <class Atom>
  void send(Atom what, request asked, const operation_writer& operations);

  std::string name_;
  strand strand_;
  caf::actor user_;         // sends the requests and receives the replies
  std::vector<role> roles_; // only the client actor
  std::map<uint64_t, request> asked_;
  uint64_t last_asked_ = 0;
  bool last_write_ = false; // the final write is pending
};

} // namespace synod::simulation
