// A role that serves a line protocol on its own port:
//
//     LOGIN USER PASSWORD   required if the cluster has a users-file
//     COUNT NAME            increments that key of the store, and returns its value; needs the right `write`
//     DRAIN, RESUME         makes this node unready or ready; needs the right `admin`
#include <synod/actors/library/embedding/run.hpp>
#include <synod/actors/library/role_client.hpp>
#include <synod/actors/redis/with_gateway.hpp>
#include <synod/actors/redis/with_store.hpp>
#include <synod/actors/role/user_table.hpp>
#include <synod/actors/simulation/simulator.hpp>

#include <sstream>

namespace {

using health = synod::message<synod::schema::Health>;
using tally_actor = synod::role_actor::extend<caf::reacts_to<health>,                      // from its node
                                              caf::reacts_to<synod::wake_atom, uint64_t>>; // from itself: serve that connection

/// Each connection has one line in progress, and is not read meanwhile. That keeps replies in order, and bounds the memory.
class tally : public tally_actor::base, synod::socket_handler {
public:
  tally(caf::actor_config& config, const synod::role_context& context, std::shared_ptr<synod::sockets> port)
    : tally_actor::base{config},
      environment_{context.environment},
      sockets_{std::move(port)},
      max_clients_{static_cast<size_t>(context.options.number("max-clients"))},
      client_{*this, context} {}

  behavior_type make_behavior() override {
    sockets_->events(this);
    sockets_->start();
    return {
      [this](const synod::peer& change) { on_peer(change); },
      [this](synod::status_atom) {
        return synod::role_status(name(), synod::status_entries{}.gauge("clients", connections_.size(), "Open connections"));
      },
      [this](const health& reported) { is_cut_off_ = reported->getIsCutOff(); },
      [this](synod::wake_atom, uint64_t number) { serve(number); },
    };
  }

  void on_exit() override {
    sockets_->stop();
    node_ = nullptr;
  }

private:
  static constexpr size_t max_line_bytes = 1024;
  static constexpr int max_failed_logins = 3;

  struct connection {
    std::string input;
    std::string user;
    std::string password_hash;
    int failed_logins = 0;
    bool awaits_reply = false;
    bool has_ended = false;
  };

  void on_peer(const synod::peer& change) {
    client_.on_peer(change);
    if (change.role == "node") {
      node_ = caf::actor_cast<synod::node_actor>(change.handle);
      report_readiness("");
    }
  }

  void report_readiness(std::string obstacle) { caf::anon_send(node_, synod::role_readiness{name(), std::move(obstacle)}); }

  // -- sockets ------------------------------------------------------------------

  bool on_connect(uint64_t number, std::string, std::string, std::string& refusal) override {
    auto is_stranger = environment_->users() != nullptr;
    if (!is_stranger && !admit(number)) {
      refusal = "ERROR too many clients\n";
      return false;
    }
    connections_[number] = {};
    sockets_->set_stranger(number, is_stranger);
    return true;
  }

  void on_bytes(uint64_t number, std::string_view bytes) override {
    connections_.at(number).input += bytes;
    sockets_->read(number, false);
    wake(number);
  }

  void on_end(uint64_t number) override {
    connections_.at(number).has_ended = true;
    wake(number);
  }

  void on_sent(uint64_t number) override { wake(number); }
  void on_close(uint64_t number) override {
    connections_.erase(number);
    admitted_.erase(number);
  }
  void on_turn_end() override {}

  /// Strangers do not count towards the limit, or they could lock everybody out. The node closes the oldest of them.
  bool admit(uint64_t number) {
    if (admitted_.size() < max_clients_)
      admitted_.insert(number);
    return admitted_.contains(number);
  }

  /// The callbacks of sockets are no message handlers, so they cannot use `client_`.
  void wake(uint64_t number) { caf::anon_send(tally_actor{this}, synod::wake_atom_v, number); }

  // -- the protocol -------------------------------------------------------------

  void serve(uint64_t number) {
    auto found = connections_.find(number);
    if (found == connections_.end() || found->second.awaits_reply || sockets_->unsent_bytes(number) > 0)
      return;
    auto& from = found->second;
    if (from.failed_logins == max_failed_logins)
      return sockets_->close(number);
    if (auto length = from.input.find('\n'); length <= max_line_bytes) {
      auto line = from.input.substr(0, length);
      from.input.erase(0, length + 1);
      from.awaits_reply = true;
      perform(number, line);
    } else if (from.has_ended || from.input.size() > max_line_bytes) {
      sockets_->close(number);
    } else {
      sockets_->read(number, true);
    }
  }

  void perform(uint64_t number, const std::string& line) {
    std::string verb, first, second;
    std::istringstream{line} >> verb >> first >> second;
    if (verb == "LOGIN")
      return log_in(number, first, second);
    auto rights = rights_of(connections_.at(number));
    if (!rights || !admitted_.contains(number))
      return reply(number, "ERROR log in first");
    if (verb == "COUNT" && rights->write)
      return count(number, first);
    if ((verb == "DRAIN" || verb == "RESUME") && rights->admin) {
      report_readiness(verb == "DRAIN" ? "drained by an operator" : "");
      return reply(number, "OK");
    }
    reply(number, "ERROR unknown or forbidden command");
  }

  void log_in(uint64_t number, const std::string& user, const std::string& password) {
    auto& from = connections_.at(number);
    from.user = user;
    from.password_hash = synod::user_table::hash(password);
    if (!rights_of(from)) {
      ++from.failed_logins;
      return reply(number, "ERROR wrong user or password");
    }
    if (!admit(number))
      return reply(number, "ERROR too many clients");
    sockets_->set_stranger(number, false);
    reply(number, "OK");
  }

  /// Returns the present rights, or `nullopt` without a valid login. The users may have changed since the previous line.
  std::optional<synod::user_rights> rights_of(const connection& from) const {
    auto users = environment_->users();
    if (!users)
      return synod::user_rights{.write = true, .admin = true};
    auto login = users->authenticate(from.user, from.password_hash);
    return login ? std::optional{login->rights} : std::nullopt;
  }

  void count(uint64_t number, const std::string& key) {
    if (is_cut_off_)
      return reply(number, "ERROR no majority");
    client_.call_words({"INCR", key}, std::chrono::seconds{5})
      .then([this, number](const synod::reply_value& total) { reply(number, std::to_string(total.integer)); },
            [this, number](const synod::error& why) { reply(number, std::string{"ERROR "} + why.what()); });
  }

  void reply(uint64_t number, std::string line) {
    if (!connections_.contains(number))
      return;
    connections_.at(number).awaits_reply = false;
    line += '\n';
    sockets_->send(number, line);
    wake(number);
  }

  synod::environment_ptr environment_;
  std::shared_ptr<synod::sockets> sockets_;
  size_t max_clients_;
  synod::role_client<> client_;
  synod::node_actor node_;
  std::map<uint64_t, connection> connections_;
  std::set<uint64_t> admitted_;
  bool is_cut_off_ = false;
};

caf::expected<caf::actor> spawn_tally(const synod::role_context& context) {
  auto port = context.listen("tally");
  return port ? synod::spawn_role<tally>(context, context, *port) : port.error();
}

} // namespace

int main(int argc, char** argv) {
  auto known = synod::with_gateway(synod::with_store());
  known.add(synod::role_definition{
    .name = "tally",
    .help = "counts over a line protocol",
    .options = {{"max-clients", synod::option_spec::kind::number, "100", "maximum number of clients that have logged in", 1}},
    .spawn = spawn_tally,
    .ports = {{.key = "tally"}},
    .wants_health = true,
    .reports_readiness = true,
  });
  return synod::RUN(known, argc, argv); // run_node or simulation::run_simulator
}
