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

bool is_password_hash(const std::string& word) {
  return word.size() == hash_digits && word.find_first_not_of("0123456789abcdef") == word.npos;
}

/// Returns why a denial of this name would have no effect, or `nullopt`.
std::optional<std::string> check_denial(const std::string& name, const std::set<std::string>& commands) {
  if (name.empty() || name.size() > command_table<>::max_name_bytes)
    return "expected the name of a command directly after the minus sign, as in -flushall";
  if (name.starts_with('@') || name.find_first_of("*?[") != name.npos)
    return "'-" + name + "' would deny nothing, because there are no categories or patterns: expected single commands, as in "
           + "-flushall,-flushdb";
  if (!commands.empty() && !commands.contains(name))
    return "'-" + name + "' would deny nothing, because there is no such command, or it needs no login: correct or delete it";
  return std::nullopt;
}

/// Adds the rights in a list with commas. Returns what is wrong with the list, or `nullopt`.
std::optional<std::string> add_rights(const std::string& list, const std::set<std::string>& commands, user_rights& to) {
  std::istringstream words{list};
  for (std::string word; std::getline(words, word, ',');) {
    if (word == "read")
      to.read = true;
    else if (word == "write")
      to.write = true;
    else if (word == "admin")
      to.admin = true;
    else if (word == "monitor")
      to.monitor = true;
    else if (word == "script")
      to.script = true;
    else if (word.starts_with('-'))
      to.denied.push_back(word.substr(1));
    else if (!word.empty())
      return "has an unknown right: expected NAME RIGHTS HASH, where RIGHTS is read, write, script, admin or monitor, or several "
             "of them joined by commas; -COMMAND among them denies a command, and a comment starts with #";
    if (auto problem = word.starts_with('-') ? check_denial(to.denied.back(), commands) : std::nullopt)
      return problem;
  }
  return std::nullopt;
}

} // namespace

bool user_rights::denies(std::string_view command) const {
  return std::ranges::any_of(denied, [&](auto& name) { return name == command || name == command.substr(0, command.find('|')); });
}

caf::expected<user_table> user_table::parse(const std::string& text, const std::string& file,
                                            const std::set<std::string>& commands) {
  user_table table;
  std::istringstream lines{text};
  std::string line;
  for (size_t number = 1; std::getline(lines, line); ++number)
    if (auto problem = table.add(line, commands))
      return caf::make_error(caf::sec::invalid_argument, file + ":" + std::to_string(number) + ": " + *problem);
  return table;
}

/// Returns what is wrong with the line, or `nullopt`. The error quotes only denials, because another word could be a password.
std::optional<std::string> user_table::add(const std::string& line, const std::set<std::string>& commands) {
  std::vector<std::string> words;
  std::istringstream in{line};
  for (std::string word; in >> word && !word.starts_with('#');)
    words.push_back(words.empty() ? word : lower_case(word));
  if (words.empty())
    return std::nullopt;
  if (!std::ranges::all_of(words, is_printable))
    return "has a character that is not printable ASCII, such as an accent, a long dash or a no-break space";
  auto& name = words.front();
  if (name.size() > max_user_name_bytes)
    return "expected a user name of at most " + std::to_string(max_user_name_bytes) + " characters";
  auto first_hash = std::find_if(words.begin() + 1, words.end(), is_password_hash);
  if (first_hash == words.end())
    return "has no hash: expected NAME RIGHTS HASH, where HASH is the 64 hexadecimal digits that synod-ctl hash-password prints; "
           "a comment starts with #";
  if (!std::all_of(first_hash, words.end(), is_password_hash))
    return "has other text after a hash: expected only further hashes, or a comment that starts with #";
  if (std::all_of(words.begin() + 1, first_hash, [](auto& list) { return list.find_first_not_of(',') == list.npos; }))
    return "has no rights: expected NAME RIGHTS HASH, such as app read,write HASH";
  user_rights rights;
  for (auto list = words.begin() + 1; list != first_hash; ++list)
    if (auto problem = add_rights(*list, commands, rights))
      return problem;
  std::ranges::sort(rights.denied);
  if (!users_.try_emplace(name, entry{std::move(rights), {first_hash, words.end()}}).second)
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
