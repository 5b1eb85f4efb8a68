// The users that may log in at the port of a role or at an HTTP port.
#pragma once

#include <caf/expected.hpp>

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// No right includes another one.
struct user_rights {
  bool read = false;                 ///< commands of the state machine that change nothing, and WATCH
  bool write = false;                ///< all other commands of the state machine
  bool admin = false;                ///< CLIENT LIST, CLIENT KILL, CONFIG and SLOWLOG
  bool monitor = false;              ///< /metrics at the HTTP port
  bool script = false;               ///< EVAL, EVALSHA and SCRIPT; the commands of a script also need `read` or `write`
  std::vector<std::string> denied{}; ///< commands that the user must not use despite these rights; sorted, in lower case

  /// Returns whether `denied` has the command, or the parent of a subcommand such as "config|set".
  bool denies(std::string_view command) const;
};

/// A successful login of one connection.
struct login {
  std::string user;
  std::string password_hash;
  user_rights rights;
};

/// The content of a users file. Each line is `NAME RIGHTS HASH`, for example `app read,write,-flushall 9f86…`. A word that
/// starts with `#` starts a comment. A user may have several hashes, so that a password can be changed without downtime.
class user_table {
public:
  /// Returns the table, or an error that starts with `file` and the line number. Unless `commands` is empty, it has all names
  /// that a user's rights may deny.
  static caf::expected<user_table> parse(const std::string& text, const std::string& file,
                                         const std::set<std::string>& commands = {});
  /// Returns the SHA-256 of `password` in hexadecimal, as Redis does. This is safe for long random passwords only.
  static std::string hash(std::string_view password);

  /// Returns the login, or `nullopt` if the user is unknown or has no password with this hash. Compares hashes in constant time.
  std::optional<login> authenticate(std::string_view user, const std::string& password_hash) const;
  /// Returns the stored name, or `nullopt` if there is no such user.
  std::optional<std::string_view> find(std::string_view user) const;
  /// Returns a hash of the names, rights and passwords. Comments and the order in the file have no effect on it.
  std::string fingerprint() const;
  size_t size() const { return users_.size(); }

private:
  struct entry {
    user_rights rights;
    std::vector<std::string> hashes;
  };

  std::optional<std::string> add(const std::string& line, const std::set<std::string>& commands);

  std::map<std::string, entry, std::less<>> users_;
};

} // namespace synod
