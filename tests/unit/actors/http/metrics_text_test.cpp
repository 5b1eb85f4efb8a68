#include "synod/actors/http/metrics_text.hpp"

#include <doctest/doctest.h>

namespace synod::metrics_text_test {

using namespace std::chrono_literals;

namespace {

/// Returns the metrics of a node with a user's role and an acceptor.
std::string text_of(const status_entries& of_user, const status_entries& of_acceptor = {}) {
  builder<schema::NodeStatus> status;
  status->setNode("a");
  auto roles = status->initRoles(2);
  of_user.write("head-office", roles[0]);
  of_acceptor.write("acceptor", roles[1]);
  http::metrics_text metrics;
  metrics.add("test", *status.finish(), {});
  return metrics.text();
}

bool has_line(const std::string& text, const std::string& line) {
  return ("\n" + text).contains("\n" + line + "\n");
}

} // namespace

TEST_CASE("a metric has its unit as a suffix, times are in seconds, and texts are omitted") {
  auto text = text_of(status_entries{}
                        .counter("bytes sent", in_bytes(7), "Sent\nbytes")
                        .gauge("pending write ms", 1500ms, "")
                        .gauge("Clock offset", -20us, "")
                        .gauge("id", INT64_MIN, "")
                        .flag("open", true, "")
                        .text("key", "secret", ""));
  CHECK(
    has_line(text, "# HELP synod_head_office_sent_bytes_total Sent?bytes\n# TYPE synod_head_office_sent_bytes_total counter"));
  CHECK(has_line(text, "synod_head_office_sent_bytes_total{node=\"a\"} 7"));
  CHECK(has_line(text, "synod_head_office_pending_write_seconds{node=\"a\"} 1.5"));
  CHECK(has_line(text, "synod_head_office_clock_offset_seconds{node=\"a\"} -0.00002"));
  CHECK(has_line(text, "synod_head_office_id{node=\"a\"} -9223372036854775808"));
  CHECK(has_line(text, "synod_head_office_open{node=\"a\"} 1"));
  CHECK(text.find("secret") == text.npos);
}

TEST_CASE("the buckets of a histogram are cumulative and include their bounds") {
  latency_histogram times;
  for (std::chrono::nanoseconds took : {50'000ns, 50'001ns, 7'000'000'000ns})
    times.add(took);
  auto text = text_of(status_entries{}.histogram("wait", times, ""));
  CHECK(has_line(text, "synod_head_office_wait_seconds_bucket{node=\"a\",le=\"0.00005\"} 1"));
  CHECK(has_line(text, "synod_head_office_wait_seconds_bucket{node=\"a\",le=\"5\"} 2"));
  CHECK(has_line(text, "synod_head_office_wait_seconds_bucket{node=\"a\",le=\"+Inf\"} 3"));
  CHECK(has_line(text, "synod_head_office_wait_seconds_sum{node=\"a\"} 7.000100001"));
  CHECK(has_line(text, "synod_head_office_wait_seconds_count{node=\"a\"} 3"));
}

TEST_CASE("a problem has one series, also while it is absent or when two roles report it") {
  auto text = text_of(status_entries{}.problem("late", false, "").problem("full", true, "the disk is full"),
                      status_entries{}.problem("full", false, ""));
  CHECK(has_line(text, "synod_problem{node=\"a\",code=\"late\"} 0"));
  CHECK(has_line(text, "synod_problem{node=\"a\",code=\"full\"} 1"));
  CHECK(text.find("code=\"full\"") == text.rfind("code=\"full\""));
}

TEST_CASE("entries that repeat a name or exceed the limit on series are omitted, those of users first") {
  status_entries many;
  many.histogram("wait", {}, "").gauge("wait seconds count", 1, "").gauge("a b", 1, "").gauge("a-b", 2, "");
  CHECK(has_line(text_of(many), "synod_omitted_entries{node=\"a\"} 2"));
  for (int i = 0; i < 500; ++i)
    many.gauge("number " + std::to_string(i), i, "");
  auto text = text_of(many, status_entries{}.counter("syncs", 3, ""));
  CHECK(std::count(text.begin(), text.end(), '{') == http::metrics_text::max_series);
  CHECK(has_line(text, "synod_acceptor_syncs_total{node=\"a\"} 3"));
}

} // namespace synod::metrics_text_test
