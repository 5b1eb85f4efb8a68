#include "synod/actors/replica/reads/local_reads.hpp"

#include <doctest/doctest.h>

namespace synod::local_reads_test {

using namespace std::chrono_literals;

TEST_CASE("local reads are refused before the first probe, without a state, and in quarantine") {
  local_reads subject;
  auto refusal = [&](bool has_state, bool is_quarantined) {
    auto* text = subject.take_report(has_state, is_quarantined).value().refusal;
    return std::string{text ? text : "none"};
  };
  CHECK(refusal(true, false).ends_with("since its start"));
  subject.on_probe_answered(5s);
  CHECK(refusal(true, false) == "none");
  CHECK(refusal(false, false).ends_with("loading its state"));
  CHECK(refusal(true, false) == "none");
  CHECK(refusal(true, true).ends_with("quarantined"));
}

TEST_CASE("each reader gets each later proof once") {
  local_reads subject;
  subject.on_probe_answered(5s);
  CHECK(subject.take_report(true, false) == local_proof{5s});
  subject.on_probe_answered(4s);
  CHECK(!subject.take_report(true, false));
  subject.set_reader(nullptr);
  CHECK(subject.take_report(true, false) == local_proof{5s});
}

} // namespace synod::local_reads_test
