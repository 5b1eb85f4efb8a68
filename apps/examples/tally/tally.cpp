// A role that serves a line protocol on its own port:
//
//     LOGIN USER PASSWORD   required if the cluster has a users-file
//     COUNT NAME            increments that key of the store, and returns its value; needs the right `write`
//     DRAIN, RESUME         makes this node unready or ready; needs the right `admin`
#include <synod/gateway.hpp>
#include <synod/role.hpp>
#include <synod/simulation.hpp>
#include <synod/store.hpp>

#include <sstream>

class tally : public synod::role<> {
  void on_start() override {
    listen("tally", [this](synod::client_connection from) { serve(from); });
  }

  void serve(synod::client_connection from) {
    from.read_line([this, from](const std::string& line) { perform(from, line); });
  }

  /// The next line is read only now, which keeps the replies in order.
  void reply(synod::client_connection to, const std::string& line) {
    to.write(line + "\n");
    serve(to);
  }

  void perform(synod::client_connection from, const std::string& line) {
    std::string verb, first, second;
    std::istringstream{line} >> verb >> first >> second;
    if (verb == "LOGIN")
      return reply(from, text_of(from.log_in(first, second)));
    auto rights = from.rights();
    if (!rights)
      return reply(from, "ERROR log in first");
    if (verb == "COUNT" && rights->write)
      return count(from, first);
    if ((verb == "DRAIN" || verb == "RESUME") && rights->admin) {
      if (verb == "DRAIN")
        set_unready("drained by an operator");
      else
        set_ready();
      return reply(from, "OK");
    }
    reply(from, "ERROR unknown or forbidden command");
  }

  void count(synod::client_connection from, const std::string& key) {
    if (is_cut_off())
      return reply(from, "ERROR no majority");
    auto total = client().call_words({"INCR", key}, std::chrono::seconds{5});
    total.then([this, from](const synod::reply_value& value) { reply(from, std::to_string(value.integer)); },
               [this, from](const synod::error& why) { reply(from, std::string{"ERROR "} + why.what()); });
  }

  static const char* text_of(synod::login_result result) {
    if (result == synod::login_result::accepted)
      return "OK";
    return result == synod::login_result::refused ? "ERROR wrong user or password" : "ERROR too many clients";
  }
};

int main(int argc, char** argv) {
  auto known = synod::with_gateway(synod::with_store());
  known.add(synod::role_of<tally>("tally", "counts over a line protocol").port("tally"));
  return synod::RUN(known, argc, argv); // run_node or simulation::run_simulator
}
