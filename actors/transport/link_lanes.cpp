#include "synod/actors/transport/link_lanes.hpp"

#include "synod/messages/roles.hpp"

#include <algorithm>

namespace synod {

namespace {

template <class... Schemas>
bool is_message_of(const std::type_info& type) {
  return ((&type == &typeid(message<Schemas>)) || ...); // Comparing the names would be slower.
}

} // namespace

// A Reminder, a Resend, an AskReceived and a Leading are small, but they make a statement about the values before them.
link_lane lane_of(const std::type_info& type) {
  using namespace schema;
  if (is_message_of<Pvalue, P1b, Learned, Leading, Reminder, Resend, AskReceived, // between roles
                    Request, Opened, CommandReplies, Query, QueryReplies, Operations, Replies, Subscribe, Notifications>(type))
    return link_lane::values;
  return is_message_of<SnapshotChunk>(type) ? link_lane::background : link_lane::control;
}

link_lane lane_of(const caf::message& content) {
  for (size_t i = 0; i < content.size(); ++i)
    if (auto* type = content.type(i).second; type && lane_of(*type) != link_lane::control)
      return lane_of(*type);
  return link_lane::control;
}

void lane_turns::add_fence(waiting_bytes now) {
  offsets fence{sent_.values + now.values, sent_.background + now.background};
  if (now.values > 0 && (fences_.empty() || fences_.back().values < fence.values))
    fences_.push_back(fence);
}

lane_turns::chunk lane_turns::take(waiting_bytes now) {
  if (!fences_.empty())
    now.background = std::min<size_t>(now.background, fences_.front().background - sent_.background);
  auto is_background = now.background > 0 && (now.values == 0 || last_ == link_lane::values);
  last_ = is_background ? link_lane::background : link_lane::values;
  auto bytes = std::min(is_background ? now.background : now.values, chunk_bytes);
  (is_background ? sent_.background : sent_.values) += bytes;
  while (!fences_.empty() && fences_.front().values <= sent_.values)
    fences_.pop_front();
  return {last_, bytes};
}

} // namespace synod
