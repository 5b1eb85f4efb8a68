#include "synod/apps/library/logging/log_format.hpp"

#include <doctest/doctest.h>
#include <spdlog/details/log_msg.h>

namespace synod::log_format_test {

namespace {

std::string line_of(const std::string& text, bool json, bool journal, spdlog::level::level_enum level = spdlog::level::warn) {
  spdlog::memory_buf_t line;
  make_log_formatter(json, journal)->format({"a", level, text}, line);
  return {line.data(), line.size()};
}

/// Returns a JSON line from the message on.
std::string json_of(const std::string& text) {
  auto line = line_of(text, true, false);
  return line.substr(line.find("\"message\""));
}

} // namespace

TEST_CASE("a line for the journal has a priority and no time") {
  CHECK(line_of("no\nmajority", false, true, spdlog::level::err) == "<3>a: no majority\n");
  CHECK(line_of("started", false, true, spdlog::level::info) == "<6>a: started\n");
  CHECK(line_of("late", true, true).starts_with("<4>{\"time\":"));
}

TEST_CASE("a line names the group of its node") {
  for (auto [json, part] : {std::pair{false, "a/12: started"}, {true, R"("node":"a","message":"started","group":12})"}}) {
    spdlog::memory_buf_t line;
    make_log_formatter(json, false)->format({"a/12", spdlog::level::info, "started"}, line);
    CHECK(std::string_view{line.data(), line.size()}.contains(part));
  }
}

TEST_CASE("a JSON line has a field for each name and value in the message") {
  CHECK(json_of("full: free_bytes=12 data-dir=/a b; wait (id=007 level=x) local=\"c d=1\"")
        == R"-("message":"full: free_bytes=12 data-dir=/a b; wait (id=007 level=x) local=\"c d=1\"",)-"
           R"("free_bytes":12,"data_dir":"/a b","id":"007","local":"c d=1"})"
           "\n");
}

TEST_CASE("a JSON line is valid and short, whatever the message contains") {
  CHECK(json_of("\xff\xed\xa0\x80\n\\ \xc3\xa4") == "\"message\":\"????\\u000a\\\\ \xc3\xa4\"}\n");
  std::string fields;
  for (int i = 0; i < 1000; ++i)
    fields += " field" + std::to_string(i) + "=\1";
  auto line = line_of(fields, true, true);
  CHECK(line.size() <= max_log_line_bytes);
  CHECK(line.ends_with("\"}\n"));
}

} // namespace synod::log_format_test
