#include "synod/apps/library/embedding/service_reports.hpp"

#include <doctest/doctest.h>

namespace synod::service_reports_test {

namespace {

struct fixture {
  int leaves = 0, signs_of_life = 0;
  std::string status;
  service_reports subject{{[this] { ++leaves; }, [this](auto& text) { status = text; }, [this] { ++signs_of_life; }}};
  service_hooks first = subject.add(0), second = subject.add(3);
};

} // namespace

TEST_CASE_FIXTURE(fixture, "a frozen group starves the watchdog, unless it has left") {
  first.report_alive();
  first.report_alive();
  CHECK(signs_of_life == 0);
  second.report_alive();
  first.report_alive();
  CHECK(signs_of_life == 1);
  second.leave();
  first.report_alive();
  CHECK((signs_of_life == 2 && leaves == 0));
  first.leave();
  CHECK(leaves == 1);
}

TEST_CASE_FIXTURE(fixture, "the status names the groups only while they differ") {
  second.report_status("bad");
  first.report_status("good");
  CHECK(status == "groups 3: bad; groups 0: good");
  second.report_status("good");
  CHECK(status == "good");
}

} // namespace synod::service_reports_test
