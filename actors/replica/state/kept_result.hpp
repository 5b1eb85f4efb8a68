// The result of a command, which its session keeps for retries.
#pragma once

#include "synod/messages/client.capnp.h"
#include "synod/messages/message.hpp"

#include <array>

namespace synod {

/// An immutable copy of a reply. A number or a short text needs no allocation. Any other reply is a message, which copies of this
/// object share. With a message for every result, keeping results took a third of the CPU time of a library call.
class kept_result {
public:
  static constexpr size_t max_inline_bytes = 39;

  explicit kept_result(schema::Reply::Reader source);

  /// Writes the reply into an empty target.
  void write(schema::Reply::Builder to) const;
  message<schema::Reply> to_message() const;
  /// Returns the size of `to_message()`. The size depends only on the content, so all replicas drop the same results.
  size_t size_bytes() const { return size_bytes_; }

private:
  bool store_inline(schema::Reply::Reader source);
  bool store_text(std::string_view text, size_t terminator_bytes);

  block_ptr large_; // null if the other members hold the reply
  int64_t integer_ = 0;
  uint32_t size_bytes_;
  schema::Reply::Which kind_;
  schema::Reply::Shape shape_;
  uint8_t text_bytes_ = 0;
  std::array<char, max_inline_bytes> text_{};
};

} // namespace synod
