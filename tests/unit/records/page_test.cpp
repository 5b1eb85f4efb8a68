#include "synod/actors/records/page.hpp"

#include "synod/actors/records/message_facts.hpp"
#include "synod/actors/records/recorder.hpp"

#include <doctest/doctest.h>

namespace synod::page_test {

namespace {

void start(records::recorder& recorder) {
  recorder.start({[] { return std::chrono::nanoseconds{0}; }, [] { return std::nullopt; }, nullptr});
}

} // namespace

TEST_CASE("texts of clients are cut and printable") {
  CHECK(records::printable({"a\0\xff\n", 4}, 40) == R"(a\x00\xff\x0a)");
  CHECK(records::printable("abcdef", 3) == "abc…");
}

TEST_CASE("a text cannot end the script element of the page") {
  records::recorder recorder;
  start(recorder);
  recorder.note("client", "</script><!--<img id=injected>");
  auto page = records::self_contained_page(recorder.to_json("<img id=injected>"));
  CHECK(page.find("id=injected") != page.npos);
  CHECK(page.find("<img id=injected") == page.npos);
}

TEST_CASE("a check that fails after the end of the recording is still recorded") {
  records::recorder recorder;
  start(recorder);
  recorder.stop();
  recorder.fail("restore: a write is lost");
  CHECK(recorder.to_json("t").find("a write is lost") != std::string::npos);
}

TEST_CASE("the changes of omitted records become the state at the start") {
  records::recorder recorder{1};
  start(recorder);
  recorder.set_cut("a", "b", true);
  recorder.set_cut("a", "c", true);
  recorder.set_cut("a", "b", false);
  recorder.note("fault", "last");
  CHECK(recorder.to_json("t").starts_with(R"({"title":"t","omitted":3,"before":{"cuts":{"a c":true}},)"));
}

} // namespace synod::page_test
