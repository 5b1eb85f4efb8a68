#include "synod/actors/replica/state/kept_result.hpp"

#include "synod/actors/role/machine/state_machine.hpp"

#include <algorithm>

namespace synod {

namespace {

// The header, the root pointer and the struct.
constexpr uint32_t empty_reply_bytes = (2 + capnp::sizeInWords<schema::Reply>()) * sizeof(capnp::word);

} // namespace

kept_result::kept_result(schema::Reply::Reader source)
  : size_bytes_{empty_reply_bytes}, kind_{source.which()}, shape_{source.getShape()} {
  if (store_inline(source))
    return;
  builder<schema::Reply> copy{source.totalSize().wordCount * sizeof(capnp::word)};
  reply{*copy}.copy(source);
  large_ = copy.finish().content();
  size_bytes_ = static_cast<uint32_t>(large_->size_bytes());
}

/// Returns false if the reply needs a message.
bool kept_result::store_inline(schema::Reply::Reader source) {
  switch (kind_) {
    case schema::Reply::INTEGER:
      integer_ = source.getInteger();
      return true;
    case schema::Reply::STATUS:
      return store_text(view(source.getStatus().asBytes()), 1);
    case schema::Reply::BULK:
      return store_text(view(source.getBulk()), 0);
    default:
      return kind_ == schema::Reply::NIL;
  }
}

bool kept_result::store_text(std::string_view text, size_t terminator_bytes) {
  auto bytes = text.size() + terminator_bytes;
  if (bytes > max_inline_bytes)
    return false;
  std::ranges::copy(text, text_.begin());
  text_bytes_ = static_cast<uint8_t>(text.size());
  size_bytes_ += static_cast<uint32_t>((bytes + sizeof(capnp::word) - 1) / sizeof(capnp::word) * sizeof(capnp::word));
  return true;
}

void kept_result::write(schema::Reply::Builder to) const {
  if (large_)
    return reply{to}.copy(*to_message());
  to.setShape(shape_);
  if (kind_ == schema::Reply::INTEGER)
    to.setInteger(integer_);
  else if (kind_ == schema::Reply::STATUS)
    to.setStatus({text_.data(), size_t{text_bytes_}});
  else if (kind_ == schema::Reply::BULK)
    to.setBulk(as_data({text_.data(), text_bytes_}));
}

message<schema::Reply> kept_result::to_message() const {
  if (large_)
    return message<schema::Reply>{large_};
  builder<schema::Reply> built{size_bytes_};
  write(*built);
  return built.finish();
}

} // namespace synod
