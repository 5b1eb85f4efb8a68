#include "synod/actors/role/user_table.hpp"

#include "synod/actors/role/digest.hpp"
#include "synod/actors/role/machine/command_table.hpp"

#include <caf/all.hpp>

#include <algorithm>
#include <set>
#include <sstream>

namespace synod {

namespace {

constexpr size_t max_user_name_bytes = 64;
constexpr size_t hash_digits = 2 * sizeof(digest);

bool is_printable(std::string_view name) {
  return std::ranges::all_of(name, [](char c) { return c >= '!' && c <= '~'; });
}

bool is_command_name(std::string_view name) {
  return !name.empty() && name.size() <= command_table<>::max_name_bytes && is_printable(name);
}

std::optional<user_rights> parse_rights(const std::string& text) {
  user_rights rights;
  std::istringstream words{text + ','};
  for (std::string word; std::getline(words, word, ',');) {
    if (word == "read")
      rights.read = true;
    else if (word == "write")
      rights.write = true;
    else if (word == "admin")
      rights.admin = true;
    else if (word == "monitor")
      rights.monitor = true;
    else if (word == "script")
      rights.script = true;
    else if (word.starts_with('-') && is_command_name(word.substr(1)))
      rights.denied.push_back(lower_case(word.substr(1)));
    else
      return std::nullopt;
  }
  std::ranges::sort(rights.denied);
  return rights;
}

} // namespace

bool user_rights::denies(std::string_view command) const {
  return std::ranges::any_of(denied, [&](auto& name) { return name == command || name == command.substr(0, command.find('|')); });
}

caf::expected<user_table> user_table::parse(const std::string& text, const std::string& file) {
  user_table table;
  std::istringstream lines{text};
  std::string line;
  for (size_t number = 1; std::getline(lines, line); ++number)
    if (auto problem = table.add(line))
      return caf::make_error(caf::sec::invalid_argument, file + ":" + std::to_string(number) + ": " + *problem);
  return table;
}

/// Returns what is wrong with the line, or `nullopt`. The error never quotes a word, which could be a misplaced password.
std::optional<std::string> user_table::add(const std::string& line) {
  std::istringstream words{line};
  std::string name, rights_text;
  if (!(words >> name) || name.starts_with('#'))
    return std::nullopt;
  if (name.size() > max_user_name_bytes || !is_printable(name))
    return "expected a user name of at most " + std::to_string(max_user_name_bytes) + " printable ASCII characters";
  words >> rights_text;
  auto rights = parse_rights(rights_text);
  if (!rights)
    return "expected NAME RIGHTS HASH, where RIGHTS is read, write, script, admin or monitor, or several of them joined by "
           "commas; -COMMAND among them denies a command";
  std::vector<std::string> hashes;
  for (std::string word; words >> word;)
    hashes.push_back(lower_case(word));
  auto is_hash = [](auto& item) { return item.size() == hash_digits && item.find_first_not_of("0123456789abcdef") == item.npos; };
  if (hashes.empty() || !std::all_of(hashes.begin(), hashes.end(), is_hash))
    return "expected NAME RIGHTS HASH, where HASH is the 64 hexadecimal digits that synod-ctl hash-password prints";
  if (!users_.try_emplace(name, entry{*rights, std::move(hashes)}).second)
    return "an earlier line has the same user: expected all hashes of a user in one line";
  return std::nullopt;
}

std::string user_table::hash(std::string_view password) {
  return to_hex(sha256(password));
}

std::optional<std::string_view> user_table::find(std::string_view user) const {
  auto named = users_.find(user);
  return named == users_.end() ? std::nullopt : std::optional<std::string_view>{named->first};
}

std::string user_table::fingerprint() const {
  std::ostringstream all;
  for (auto& [name, user] : users_) {
    all << '\n'
        << name << ' ' << user.rights.read << user.rights.write << user.rights.admin << (user.rights.monitor ? "m" : "")
        << (user.rights.script ? "s" : "");
    for (auto& command : user.rights.denied)
      all << '-' << command << ' ';
    for (auto& accepted : std::set<std::string>{user.hashes.begin(), user.hashes.end()})
      all << accepted;
  }
  return hash(all.str());
}

std::set<std::string> user_table::denied_commands() const {
  std::set<std::string> all;
  for (auto& [name, user] : users_)
    all.insert(user.rights.denied.begin(), user.rights.denied.end());
  return all;
}

std::optional<login> user_table::authenticate(std::string_view user, const std::string& password_hash) const {
  auto named = users_.find(user);
  if (named == users_.end())
    return std::nullopt;
  auto matches = false;
  for (auto& accepted : named->second.hashes)
    matches |= equal_in_constant_time(accepted, password_hash);
  return matches ? std::optional{login{named->first, password_hash, named->second.rights}} : std::nullopt;
}

} // namespace synod
