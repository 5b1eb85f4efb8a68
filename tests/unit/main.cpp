#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "config_directory.hpp"
#include "recent_log.hpp"

#include "synod/actors/role/diagnostics/check_invariant.hpp"

#include <doctest/doctest.h>

#include <iostream>

const std::filesystem::path synod::test::config_directory{SYNOD_CONFIG_DIRECTORY};

namespace {

using synod::test::recent_log;

/// Prints the debug log of each test case that fails.
struct log_printer : doctest::IReporter {
  static constexpr size_t max_lines = 100;

  explicit log_printer(const doctest::ContextOptions&) {}

  void test_case_start(const doctest::TestCaseData&) override {
    recent_log = std::make_shared<spdlog::sinks::ringbuffer_sink_mt>(max_lines);
    recent_log->set_pattern("  %l: %v");
  }
  void test_case_end(const doctest::CurrentTestCaseStats& result) override {
    if (!result.testCaseSuccess)
      for (auto& line : recent_log->last_formatted())
        std::cout << line;
    recent_log = nullptr;
  }

  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override { synod::checks_costly_invariants = true; }
  void test_run_end(const doctest::TestRunStats&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData&) override {}
  void log_message(const doctest::MessageData&) override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}
};

REGISTER_LISTENER("debug log", 1, log_printer);

} // namespace
