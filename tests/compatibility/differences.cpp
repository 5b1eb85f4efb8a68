// Frames that travel as differences from earlier ones. The recorded connection has only whole frames.
#include "fixtures.hpp"

#include "synod/actors/transport/basp_link.hpp"
#include "synod/actors/transport/frame_history.hpp"

namespace synod::fixtures {

void write_differences(const fixture_directory& to) {
  frame_history sent;
  std::vector<char> output;
  for (size_t number = 0; number < 3 * frame_history::max_frames; ++number) {
    // Each size occurs twice. There are more sizes than stored frames, and some need a varint of two bytes.
    auto frame = fmt::format("frame {:-^{}} {}", number / 2, 40 + number / 2 * 7, number % 2);
    auto start = output.size();
    output.append_range(frame);
    sent.shorten(output, start);
  }
  write_file(to.path / "differences", {output.data(), output.size()});
}

void read_differences(fixture_directory& from) {
  if (!fs::exists(from.path / "differences"))
    return; // The release sends only whole frames.
  from.results.push_back(fmt::format("flag for differences => {:#x}", basp_link::reads_differences_flag));
  auto recorded = read_file(from.path / "differences");
  frame_history received;
  for (std::string_view rest = recorded; !rest.empty();) {
    auto subject = fmt::format("difference at byte {}", recorded.size() - rest.size());
    auto found = frame_history::is_difference(rest) ? received.expand(rest) : std::nullopt;
    if (!found || found->used_bytes == 0)
      throw std::runtime_error{"cannot read the " + subject};
    from.results.push_back(subject + " => " + printable(found->frame, 16));
    rest.remove_prefix(found->used_bytes);
  }
}

} // namespace synod::fixtures
