#include "synod/actors/node/config/config_files.hpp"

#include "temporary_directory.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"

#include <doctest/doctest.h>

#include <fstream>

namespace synod::config_files_test {

namespace {

struct fixture {
  std::filesystem::path with(const std::string& text) const {
    std::ofstream{file} << text;
    std::filesystem::permissions(file, std::filesystem::perms{0600});
    return file;
  }

  std::string refusal_of(const std::string& text) const {
    auto secrets = read_secrets(with(text));
    return secrets ? "accepted" : text_of(secrets.error());
  }

  test::temporary_directory scratch;
  std::filesystem::path file = scratch.path() / "file";
  std::string secret = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08";
  std::string mark = "\xEF\xBB\xBF";
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a comment, a title or a decorated secret is refused with its line, and is not quoted") {
  for (auto& line : std::vector<std::string>{
         "Synod cluster secret", "// Synod cluster secret", ";synod-cluster-secret", "[synod-cluster-secrets]",
         "-----BEGIN-SECRET-----", "====================", "SynodClusterSecret", "PRODUCTION_SECRETS:", "rotated-2026-01-05",
         mark + "# Synod cluster secret", secret + " # old", secret + "#old", "SECRET=" + secret, '"' + secret + '"',
         "'Zm9vYmFyYmF6cXV4MTIz'", "//Zm9vYmFyYmF6cXV4MTIz", R"({"secret":")" + secret + R"("})", secret + "\xC2\xA0",
         "# comment\r" + secret}) {
    auto refusal = refusal_of("# comment\n" + line + "\n" + secret);
    CHECK_MESSAGE(refusal.starts_with(file.string() + ":2: "), line);
    CHECK_FALSE(refusal.contains(secret));
  }
}

TEST_CASE_FIXTURE(fixture, "the secrets of common generators are accepted") {
  for (auto& line : std::vector<std::string>{secret, secret + secret, "/k3J+9xQe1vT8wZr/PLm0A==", "_Hq-7sLk2mWx9ZbV-tYc4Q",
                                             "f47ac10b-58cc-4372-a567-0e02b2c3d479", "k9$Xq!2m#Lp@7:wR%tZ&", "qhxzvmtrkwpbnjdf"})
    CHECK(read_secrets(with("  # comment\r\n\r\n" + line + " \r\n")).value() == std::vector{line});
}

TEST_CASE_FIXTURE(fixture, "a byte order mark is skipped in a text file, and refused in a secret file") {
  CHECK(read_config_file(with(mark + "text")).value() == "text");
  CHECK(read_password(with(mark + "pass word\r\nmore")).value() == "pass word");
  for (auto& start : {mark, mark + "# Synod cluster secret\n"})
    CHECK(refusal_of(start + secret).contains(":1: starts with a byte order mark"));
  CHECK(text_of(read_config_file(with({"\xFF\xFE#\0", 4})).error()).contains("UTF-16"));
}

TEST_CASE_FIXTURE(fixture, "a leading tilde means the home directory, unless the literal path has data") {
  auto base = scratch.path();
  for (auto* path : {"data", "./~/data", "/a/~", "~backup", ""})
    CHECK(expand_home(path, base).value() == path);
  for (auto* path : {"~anna/data", "$HOME/data", "${STATE}"})
    CHECK(text_of(expand_home(path, base).error()).contains("no shell has replaced"));
  std::filesystem::create_directories(base / "~/data/acceptor");
  CHECK(text_of(expand_home("~/data", base).error()).contains("or ./~/data for that name itself"));
}

} // namespace synod::config_files_test
