// Turns the types of a machine into a layout.
#pragma once

#include "synod/actors/role/machine/layout.hpp"
#include "synod/apps/library/type_facts.hpp"

namespace synod {

/// Decides which changes of a type a later release may make. Paths consist of positions, so types can be renamed.
///
/// The functions throw `std::invalid_argument` if an initial value is not constant, or above `max_entries`.
class layout_builder {
public:
  static constexpr size_t max_entries = 20'000;

  layout_builder(uint16_t newest_version, std::vector<encoding::appended_field> appended)
    : built_{newest_version}, appended_{std::move(appended)} {}

  /// Earlier versions may lack fields of the state. `facts` is null if the state has its own snapshots.
  void add_state(const encoding::type_facts* facts);
  void add_deadlines(uint16_t since);
  /// Earlier versions may lack only the declared fields of a command, but any fields of its result. `result` is null for `void`.
  void add_command(const std::string& name, bool is_read, const encoding::type_facts& command,
                   const encoding::type_facts* result);
  /// Earlier versions may lack any fields of a notification.
  void add_notification(const std::string& name, const encoding::type_facts& facts);
  /// Any release may lack fields of a role's stored value.
  void add_stored_value(const encoding::type_facts& facts);

  std::string text() const { return built_.text(); }

private:
  /// `since` applies to all fields. With `nullopt`, each field has its declared version.
  void add_root(const std::string& path, const encoding::type_facts* facts, std::optional<uint32_t> since);
  void add_parts(const std::string& path, const encoding::type_facts& facts, std::optional<uint32_t> since);
  void add_fields(const std::string& path, const encoding::type_facts& facts, std::optional<uint32_t> since);
  void add_names(const std::string& path, const encoding::type_facts& facts);

  layout built_;
  std::vector<encoding::appended_field> appended_;
  std::vector<const encoding::type_facts*> enclosing_;
};

} // namespace synod
