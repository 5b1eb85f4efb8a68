#include "synod/apps/control/secrets.hpp"

#include "synod/apps/control/table.hpp"

#include "synod/actors/node/config/config_files.hpp"
#include "synod/actors/role/digest.hpp"
#include "synod/actors/role/user_table.hpp"
#include "synod/apps/library/command_line/command_line.hpp"

#include <nlohmann/json.hpp>
#include <spdlog/fmt/fmt.h>

#include <iostream>

namespace synod::ctl {

int make_secret(bool json) {
  auto secret = to_hex(secure_random_bytes());
  std::cout << (json ? json_text(nlohmann::json{{"secret", secret}}) : secret) << std::endl;
  return exit_status::clean;
}

int hash_password(bool from_input, bool json) {
  constexpr size_t min_bytes = 16, max_bytes = 1024;
  constexpr size_t digits = 48; // Fewer than a hash has, so that a users file refuses a password in place of its hash.
  auto password = from_input ? std::string{} : to_hex(secure_random_bytes()).substr(0, digits);
  for (char next = 0; from_input && password.size() <= max_bytes && std::cin.get(next) && next != '\n' && next != '\r';)
    password += next;
  auto text = decode_text(password, "standard input");
  if (!text)
    return report_error(text.error());
  password = *text;
  if (password.starts_with("# ") || password.find_first_of(" \t") == 0 || password.ends_with(' ') || password.ends_with('\t'))
    return bad_arguments("standard input: expected only a password in the first line, found a comment, or white space at an end");
  if (password.size() < min_bytes || password.size() > max_bytes)
    return bad_arguments(fmt::format("expected a password of {} to {} bytes, because a short one can be guessed from its hash; "
                                     "without --stdin, hash-password generates one",
                                     min_bytes, max_bytes));
  nlohmann::json result{{"hash", user_table::hash(password)}};
  if (!from_input)
    result["password"] = password;
  if (json)
    std::cout << json_text(result) << std::endl;
  else
    for (auto& [name, value] : result.items())
      std::cout << name << ' ' << value.get<std::string>() << std::endl;
  return exit_status::clean;
}

} // namespace synod::ctl
