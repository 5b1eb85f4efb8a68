// Names for frames that mean the same in similar runs.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace synod::steps {

/// A viewer's action follows an event, such as the first vote of acceptor b. The number of that frame would change with each
/// further step before it, for example when a bug is switched on. An event's name has only the kind of the frame, its actors, and
/// the count of such frames since the previous action: "p2b.acceptor-b.leader-a.1".
class event_names {
public:
  /// Returns a name without its count. `from` and `to` are actors or nodes, and may be empty.
  static std::string type_of(std::string_view kind, std::string_view from, std::string_view to);

  /// Returns the name that the next event of this type gets.
  std::string next(const std::string& type) const;
  /// Counts an event, and returns its name.
  std::string add(const std::string& type);
  /// Returns false also for a text that is no name.
  bool has_happened(std::string_view name) const;
  /// Starts to count from 1 again.
  void on_action() { counts_.clear(); }

private:
  uint64_t count_of(std::string_view type) const;

  std::map<std::string, uint64_t, std::less<>> counts_; // by type
};

} // namespace synod::steps
