#include "synod/actors/transport/frame_history.hpp"

#include "synod/messages/varint.hpp"

#include <algorithm>

namespace synod {

/// Prefers a frame with the same size, sender, receiver and type, all of which are in its first bytes.
size_t frame_history::index_for(std::string_view frame) {
  constexpr size_t identifying_bytes = 76;
  auto similar = std::ranges::find_if(frames_, [&](std::string_view stored) {
    return stored.size() == frame.size() && stored.starts_with(frame.substr(0, identifying_bytes));
  });
  return similar != frames_.end() ? static_cast<size_t>(similar - frames_.begin()) : next_replaced_++ % max_frames;
}

void frame_history::shorten(std::vector<char>& output, size_t start) {
  const std::string_view frame{output.data() + start, output.size() - start};
  if (frame.size() > max_frame_bytes)
    return;
  auto index = index_for(frame);
  auto& stored = frames_[index];
  stored.resize(frame.size());
  runs_.clear();
  write_varint(std::back_inserter(runs_), frame.size());
  for (std::string_view rest = frame, old = stored;;) {
    auto unchanged = static_cast<size_t>(std::ranges::mismatch(rest, old).in1 - rest.begin());
    if (unchanged == rest.size())
      break;
    auto end = unchanged + 1;
    while (end < rest.size() && rest.substr(end, 2) != old.substr(end, 2)) // A new run costs two bytes.
      ++end;
    write_varint(write_varint(std::back_inserter(runs_), unchanged), end - unchanged);
    runs_ += rest.substr(unchanged, end - unchanged);
    rest.remove_prefix(end);
    old.remove_prefix(end);
  }
  stored = frame;
  output.resize(start);
  output.push_back(static_cast<char>(first_byte + index));
  write_varint(std::back_inserter(output), runs_.size());
  output.append_range(runs_);
}

std::optional<frame_history::expansion> frame_history::expand(std::string_view bytes) {
  auto index = static_cast<size_t>(static_cast<uint8_t>(bytes.front()) - first_byte);
  const char *next = bytes.data() + 1, *end = bytes.data() + bytes.size();
  uint64_t rest_bytes = 0, frame_bytes = 0;
  if (!read_varint(next, end, rest_bytes))
    return bytes.size() <= max_varint_bytes ? std::optional{expansion{}} : std::nullopt;
  if (index >= max_frames || rest_bytes > 2 * max_frame_bytes)
    return std::nullopt;
  if (rest_bytes > static_cast<size_t>(end - next))
    return expansion{};
  end = next + rest_bytes;
  if (!read_varint(next, end, frame_bytes) || frame_bytes > max_frame_bytes)
    return std::nullopt;
  auto& frame = frames_[index];
  frame.resize(frame_bytes);
  for (uint64_t offset = 0, unchanged = 0, changed = 0; next != end; offset += unchanged + changed, next += changed) {
    if (!read_varint(next, end, unchanged) || !read_varint(next, end, changed) || unchanged > frame_bytes
        || changed > static_cast<size_t>(end - next) || offset + unchanged + changed > frame_bytes)
      return std::nullopt;
    std::copy_n(next, changed, frame.data() + offset + unchanged);
  }
  return expansion{static_cast<size_t>(end - bytes.data()), frame};
}

} // namespace synod
