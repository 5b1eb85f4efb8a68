// Appends each change to a file, exactly once.
#include "roles.hpp"

#include <synod/role.hpp>

namespace jobs {

class exporter : public synod::role<> {
  void on_start() override { subscribe(); }

  void subscribe() { fetch(client(machine).subscribe<changed>(file_.last_position())); }

  void fetch(synod::subscription<changed> changes) {
    auto on_batch = [this, changes](const auto& batch) {
      if (batch.empty())
        return fetch(changes);
      std::string lines;
      for (auto& [x, position] : batch)
        lines += fmt::format("{} {} {} {} {}\n", x.number, x.event, x.subject.id, x.subject.token, x.subject.name);
      file_.append(lines, batch.back().position, [this, changes] { fetch(changes); });
    };
    changes.next().then(on_batch, [this](auto& why) { recover(why); });
  }

  void recover(const synod::error& why) {
    if (dynamic_cast<const synod::unknown_position*>(&why))
      throw std::runtime_error{std::string{"the export belongs to another history: "} + why.what()};
    log().warn("the export is interrupted: {}", why.what());
    if (dynamic_cast<const synod::truncated*>(&why))
      return skip_to_present();
    after(std::chrono::seconds{1}, [this] { subscribe(); });
  }

  void skip_to_present() {
    auto on_state = [this](const synod::positioned<summary>& state) {
      file_.append(fmt::format("{} skipped 0 0 -\n", state.value.changes), state.position, [this] { subscribe(); });
    };
    client(machine).read_with_position(summarize{}).then(on_state, [this](auto& why) { recover(why); });
  }

  synod::export_file file_{*this, "changes"};
};

void add_exporter(synod::registry& known) {
  known.add(synod::role_of<exporter>("exporter", "appends each change to a file"));
}

} // namespace jobs
