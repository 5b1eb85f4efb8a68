#include "synod/apps/web_ui/static_source.hpp"

#include "harness.hpp"

#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/actors/role/hosting/step_observer.hpp"
#include "synod/apps/web_ui/steps/recorder.hpp"

#include <doctest/doctest.h>

namespace synod::recorder_test {

namespace {

struct idle_actor : caf::event_based_actor {
  using event_based_actor::event_based_actor;
  caf::behavior make_behavior() override {
    return {[](caf::atom_value) {}};
  }
};

void start(steps::recorder& recorder) {
  recorder.start({[] { return std::chrono::nanoseconds{0}; }, [] { return std::nullopt; }, nullptr});
}

} // namespace

TEST_CASE("texts of clients are cut and printable") {
  CHECK(printable({"a\0\xff\n", 4}, 40) == R"(a\x00\xff\x0a)");
  CHECK(printable("abcdef", 3) == "abc…");
}

TEST_CASE("texts in any language stay as they are, and are cut between characters") {
  for (std::string text : {"Zürich", "東京 → שלום", "می\u200cخواهم", "👩\u200d🔬"})
    CHECK(printable(text, 40) == text);
  CHECK(printable("äöü😀x", 4) == "äöü😀…");
  CHECK(printable(std::string{"😀😀😀😀"}.substr(0, bytes_for_printable(2)), 2) == "😀😀…");
}

TEST_CASE("control characters, direction characters and malformed UTF-8 are escaped") {
  CHECK(printable("\x1b\x7f\u009b", 40) == R"(\x1b\x7f\xc2\x9b)");
  CHECK(printable("a\u202eb\u2066", 40) == R"(a\xe2\x80\xaeb\xe2\x81\xa6)");
  CHECK(printable("\xc0\xaf \xed\xa0\x80", 40) == R"(\xc0\xaf \xed\xa0\x80)");
  CHECK(printable("\xf4\x90\x80\x80 \xc3(\xe2\x82", 40) == R"(\xf4\x90\x80\x80 \xc3(\xe2\x82)");
}

TEST_CASE("the type of a reply does not depend on its text") {
  auto frame_of = [](std::string_view bytes) {
    steps::recorder recorder;
    start(recorder);
    recorder.on_client_reply(recorder.on_client_send("a", "GET k"), bytes);
    return recorder.to_json("t");
  };
  CHECK(frame_of("$6\r\nERR no\r\n").contains(R"("reply":"text","t":0,"text":"ERR no")"));
  CHECK(frame_of("-OOM no\r\n").contains(R"("reply":"error","t":0,"text":"OOM no")"));
  CHECK(frame_of("$-1\r\n").contains(R"x("reply":"other","t":0,"text":"(nil)")x"));
}

TEST_CASE("a text cannot end the script element of the web UI") {
  steps::recorder recorder;
  start(recorder);
  recorder.note("fault", "</script><!--<img id=injected>");
  auto page = self_contained_html(recorder.to_json("<img id=injected>"), R"({"scenario":"<img id=injected>"})");
  CHECK(page.find("id=injected") != page.npos);
  CHECK(page.find("<img id=injected") == page.npos);
}

TEST_CASE("a check that fails after the end of the recording is still recorded") {
  steps::recorder recorder;
  start(recorder);
  recorder.stop();
  recorder.fail("restore", "a write is lost");
  CHECK(recorder.to_json("t").contains("a write is lost"));
}

TEST_CASE("a viewer continues where it was, or gets the state at the start if those frames are gone") {
  steps::recorder recorder{{.frames = 3}};
  start(recorder);
  for (auto* text : {"zero", "one", "two", "three"})
    recorder.note("fault", text);
  CHECK(recorder.to_json("t", 2, 1).ends_with(
    R"("before":null,"frames":[{"kind":"fault","n":3,"t":0,"text":"two"}],"next":3,"end":4})"));
  CHECK(recorder.to_json("t", 4).ends_with(R"("before":null,"frames":[],"next":4,"end":4})"));
  for (uint64_t lost : {0, 5})
    CHECK(recorder.to_json("t", lost).contains(R"("before":{},"frames":[{"kind":"fault","n":2,)"));
}

TEST_CASE("a recorder with windows pauses when its allowance is used, and records the gap") {
  std::chrono::milliseconds now{0};
  steps::recorder recorder{{.steps_per_second = 10}};
  test::actor_world in;
  recorder.start({.now = [&] { return now; }});
  auto subject = in.spawn<observed<idle_actor>>();
  in.run();
  recorder.adopt(subject, {"a", "replica"});
  auto recorded_after = [&](int messages, caf::atom_value kind) {
    while (messages-- > 0)
      caf::anon_send(subject, kind);
    in.run();
    auto text = recorder.to_json("t");
    return std::stoi(text.substr(text.rfind(':') + 1));
  };
  CHECK(recorded_after(100, caf::atom("ping")) == 0);
  CHECK(recorded_after(100, caf::atom("request")) == 40);
  CHECK(step_observer::current == nullptr);
  now += std::chrono::milliseconds{900};
  recorder.on_tick();
  CHECK(recorded_after(100, caf::atom("request")) == 40);
  now += std::chrono::milliseconds{100};
  recorder.on_tick();
  CHECK(recorded_after(100, caf::atom("request")) == 40 + 1 + 10);
  CHECK(recorder.to_json("t").contains(R"("kind":"gap","length":1000000)"));
}

TEST_CASE("texts name ballots as frames do") {
  cluster names;
  names.nodes.push_back({"c", 3, {}, {}, {}});
  CHECK(with_short_ballots("<<12,3.2>,5> after <0,0.0>, not <1,3 or <", &names) == "<12c,5> after none, not <1,3 or <");
}

TEST_CASE("the changes of omitted frames become the state at the start") {
  steps::recorder recorder{{.frames = 1}};
  start(recorder);
  recorder.set_cut("a", "b", true);
  recorder.set_cut("a", "c", true);
  recorder.set_cut("a", "b", false);
  recorder.note("fault", "last");
  CHECK(recorder.to_json("t").starts_with(R"({"title":"t","omitted":3,"before":{"cuts":{"a c":true}},)"));
}

} // namespace synod::recorder_test
