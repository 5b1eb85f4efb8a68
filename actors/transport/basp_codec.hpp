// Writes and reads the most frequent frames of BASP without CAF's generic code.
#pragma once

#include "synod/actors/transport/link_lanes.hpp"
#include "synod/messages/recent_blocks.hpp"

#include <absl/functional/function_ref.h>
#include <caf/io/basp/header.hpp>

#include <string_view>
#include <vector>

/// CAF builds and parses the type names of every message. These functions know them in advance for the messages on the path of a
/// write or a read. The bytes are the same as CAF's, so either side may use the generic code. Without these functions, a GET of a
/// single client takes about a quarter more CPU time.
namespace synod::basp_codec {

/// `bytes` must have at least the size of a header.
caf::io::basp::header read_header(std::string_view bytes);

/// Returns the buffer for a frame of that lane and of about that size.
using buffer_choice = absl::FunctionRef<std::vector<char>&(link_lane, size_t bytes)>;

/// Appends a frame with `content` and no forwarding stages. Returns false, and appends nothing, if the message is not a frequent
/// one.
bool write_frequent(buffer_choice buffer_for, caf::io::basp::header frame, const caf::type_erased_tuple& content,
                    recent_blocks& sent);

/// Returns the message in the payload of a direct frame, without sender and id. Returns null if it is malformed or not a frequent
/// one.
caf::mailbox_element_ptr read_frequent(std::string_view payload, recent_blocks& received);

} // namespace synod::basp_codec
