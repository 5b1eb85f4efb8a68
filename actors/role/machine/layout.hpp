// Compares the types of two releases of a state machine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// The types of a release, as a tree of entries. Data directories, snapshots and hellos contain its text.
struct layout {
  /// As `entry::since`: any release may lack the entry.
  static constexpr uint32_t never_required = 99999;

  /// The parents of the entries for `registered_function`.
  static constexpr std::string_view functions_path = "state functions", options_path = "state options";
  /// The entry of a state with `on_deadline`.
  static constexpr std::string_view deadlines_path = "state/deadlines";

  struct entry {
    std::string path;       ///< "state" or "{write,read,result,notification} NAME", with "/PART" for each level
    uint32_t since = 0;     ///< a release of this version or later must have the entry if it has the parent
    std::string definition; ///< must be equal in all releases that have the path
    std::string owner;      ///< the name of the enclosing type, only for error messages
  };

  enum class scope {
    all,
    stored,   ///< the state, the writes and the notifications
    snapshot, ///< the same without the options, which matter only for performing a log
    calls,    ///< commands, results and notifications; the own layout is a client's
  };

  uint32_t version = 0; ///< the newest that the release supports
  std::vector<entry> entries{};

  /// Returns one line, which starts with "layout VERSION" and a tab. Only `entry::owner` may contain '|'.
  std::string text() const;
  /// Returns the layout in the output of `text`, or `nullopt` if the text is malformed.
  static std::optional<layout> parse(std::string_view text);
};

/// Returns the first forbidden difference between the texts of two layouts, with its type and field, or `nullopt` if there is
/// none. An empty text matches any other. `other_name` is for the message: "the snapshot".
std::optional<std::string> layout_conflict(std::string_view own, std::string_view other, std::string_view other_name,
                                           layout::scope compared);

} // namespace synod
