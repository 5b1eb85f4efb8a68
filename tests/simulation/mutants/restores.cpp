// Restores with bugs. Each mutant changes the slots that the selection of commands sees.
#include "simulation/mutants.hpp"

#include "synod/actors/node/restore/survivors.hpp"
#include "synod/messages/batch.hpp"

#include <set>

namespace synod::test {

namespace {

/// Lets `Edit` change each request before the selection sees it.
template <class Edit>
class edited_selection : public surviving_commands {
public:
  using surviving_commands::surviving_commands;

  void add(const surviving_slot& slot) override {
    builder<schema::Pvalue> copy{slot.values.front().size_bytes() + 64};
    copy->setValue(slot.values.front()->getValue());
    auto position = slot.number * max_requests;
    slots_.insert(slot.number);
    for (auto request : copy->getValue().getRequests())
      edit_(request, position++, slots_);
    surviving_commands::add({slot.number, {copy.finish()}, slot.is_trusted, slot.is_overtaken});
  }

private:
  Edit edit_;
  std::set<slot_number> slots_;
};

template <class Edit>
void restore_with(survivor_options& options) {
  options.make_selection = [](const surviving_commands::start& state) -> std::unique_ptr<surviving_commands> {
    return std::make_unique<edited_selection<Edit>>(state);
  };
}

/// Believes the surviving value of the slot that has opened a session.
struct believes_hiding_values {
  void operator()(schema::Request::Builder request, request_position position, const std::set<slot_number>& slots) {
    if (request.isOpen())
      opened.insert(position);
    auto session = request.isCommands() ? request.getCommands().getSession() : 0;
    if (slots.contains(session / max_requests) && !opened.contains(session))
      request.getCommands().setSession(1); // A session that has ended.
  }
  std::set<request_position> opened;
};

struct ignores_replacements {
  void operator()(schema::Request::Builder request, request_position, const std::set<slot_number>&) {
    if (request.isOpen())
      request.getOpen().setReplaces(0);
  }
};

} // namespace

std::vector<mutant> wrong_restores() {
  return {
    {.name = "restore-misses-hidden-opening",
     .what = "a restore skips the commands of a session whose opening is hidden by a value that was never chosen",
     .found_by = "scenario",
     .role = {},
     .scenario = "restore-opening-is-hidden",
     .tamper_with_restore = restore_with<believes_hiding_values>},
    {.name = "restore-revives-sessions",
     .what = "a restore performs the commands of a session that was replaced",
     .found_by = "scenario",
     .role = {},
     .scenario = "restore-skips-replaced-session",
     .tamper_with_restore = restore_with<ignores_replacements>},
  };
}

} // namespace synod::test
