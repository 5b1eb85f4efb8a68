#include "synod/apps/web_ui/steps/recent_commands.hpp"

#include "synod/actors/role/descriptions/message_description.hpp"

#include <set>

namespace synod::steps {

bool recent_commands::add(slot_number slot, schema::Batch::Reader batch) {
  commands_.erase(slot);
  auto keep = [&](arguments command) {
    auto& kept = commands_[slot];
    auto& words = kept.emplace_front();
    for (auto word : command.first(std::min(command.size(), max_arguments)))
      words.emplace_back(word.substr(0, state_preview::max_text_bytes + 1));
    kept.resize(std::min(kept.size(), max_values));
  };
  operation_reader operations;
  for (auto request : batch.getRequests()) {
    if (!request.isCommands())
      continue;
    for (operations.begin(request.getCommands().getOperations()); operations.next();) {
      if (operations->what() == operation::kind::command)
        keep(operations->texts());
      for (size_t i = 0; operations->what() == operation::kind::transaction && i < operations->commands(); ++i)
        keep(operations->command(i));
    }
  }
  auto has_commands = commands_.contains(slot);
  if (commands_.size() > max_slots)
    commands_.erase(std::prev(commands_.end()));
  return has_commands;
}

std::vector<std::pair<std::string, std::string>> recent_commands::values(const state_preview& state, slot_number slot_out) const {
  constexpr size_t max_characters = 40;
  std::vector<std::pair<std::string, std::string>> shown;
  std::set<std::string> keys;
  for (auto slot = commands_.upper_bound(slot_out); slot != commands_.end() && shown.size() < max_values; ++slot)
    for (auto& words : slot->second)
      for (auto& [key, value] : state.preview(std::vector<std::string_view>{words.begin(), words.end()}))
        if (shown.size() < max_values && keys.insert(key).second)
          shown.emplace_back(printable(key, max_characters), printable(value, max_characters));
  return shown;
}

} // namespace synod::steps
