#include "synod/actors/transport/frame_history.hpp"

#include <doctest/doctest.h>

#include <random>

namespace synod::frame_history_test {

namespace {

std::string shortened(frame_history& sender, const std::string& frame) {
  std::vector<char> output{'x'};
  output.append_range(frame);
  sender.shorten(output, 1);
  return {output.begin() + 1, output.end()};
}

} // namespace

TEST_CASE("a heartbeat that differs in one number takes a few bytes, also between other messages") {
  frame_history sender;
  std::string heartbeat(144, 'h'), health(144, 'o');
  shortened(sender, heartbeat);
  shortened(sender, health);
  heartbeat.replace(120, 2, "12");
  CHECK(shortened(sender, heartbeat).size() == 8);
  CHECK(shortened(sender, health).size() == 4);
  const std::string large(frame_history::max_frame_bytes + 1, '\2');
  CHECK(shortened(sender, large) == large);
}

TEST_CASE("the receiver gets each frame back, but only from a whole difference") {
  std::mt19937 random{1}; // NOLINT(bugprone-random-generator-seed, cert-msc32-c, cert-msc51-cpp): the test must repeat.
  std::vector<std::string> frames(2 * frame_history::max_frames);
  frame_history sender, receiver;
  for (int i = 0; i < 2000; ++i) {
    auto& frame = frames[random() % frames.size()];
    if (frame.empty() || random() % 10 == 0)
      frame.resize(1 + random() % frame_history::max_frame_bytes);
    for (auto changes = random() % 4 == 0 ? frame.size() : random() % 4; changes > 0; --changes)
      frame[random() % frame.size()] = static_cast<char>(random());
    auto bytes = shortened(sender, frame);
    REQUIRE(frame_history::is_difference(bytes));
    auto start = receiver.expand(std::string_view{bytes}.substr(0, 1 + random() % (bytes.size() - 1)));
    REQUIRE((start && start->used_bytes == 0));
    auto whole = receiver.expand(bytes + "next").value_or(frame_history::expansion{});
    REQUIRE(whole.used_bytes == bytes.size());
    REQUIRE(whole.frame == frame);
  }
}

TEST_CASE("a difference that leaves its frame or exceeds a limit is malformed") {
  using namespace std::string_view_literals;
  for (auto bytes :
       {"\xff\1\0"sv, "\x80\xff\x7f"sv, "\x80\2\xff\x7f"sv, "\x80\4\2\2\1x"sv, "\x80\4\2\0\2x"sv, "\x80\2\2\0"sv, "\x80\0"sv})
    CHECK_FALSE(frame_history{}.expand(bytes).has_value());
}

} // namespace synod::frame_history_test
