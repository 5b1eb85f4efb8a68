#include "synod/messages/message.hpp"

#include "synod/messages/paxos.capnp.h"
#include "synod/messages/pointer_check.hpp"
#include "synod/messages/recent_blocks.hpp"

#include <capnp/any.h>
#include <kj/exception.h>

#include <cstring>

namespace synod {

namespace {

constexpr int nesting_limit = 32;

kj::ArrayPtr<const capnp::word> as_capnp(std::span<const uint64_t> words) {
  return {reinterpret_cast<const capnp::word*>(words.data()), words.size()};
}

std::unique_ptr<uint64_t[]> zeroed(size_t words) {
  return std::make_unique<uint64_t[]>(words);
}

} // namespace

block::block(std::unique_ptr<uint64_t[]> words, size_t size)
  : words_{std::move(words)},
    size_{size},
    // No traversal limit is needed, because the words were built locally or validated.
    reader_{as_capnp({words_.get(), size_}), capnp::ReaderOptions{UINT64_MAX, nesting_limit}} {}

block::~block() noexcept = default;

bool is_sound(std::span<const uint64_t> words, const std::function<void(capnp::MessageReader&)>& visit_message) {
  // The header word: number of segments less one, then the first segment's size in words.
  if (words.size() < 2 || words.size() * sizeof(uint64_t) > message_limit_bytes || (words[0] & 0xffffffff) != 0
      || (words[0] >> 32) != words.size() - 1)
    return false;
  // Twice the size suffices to read every pointer once, including empty elements. Cyclic pointers exceed the limit.
  capnp::ReaderOptions limits{2 * words.size() + 64, nesting_limit};
  auto failure = kj::runCatchingExceptions([&] {
    capnp::FlatArrayMessageReader reader{as_capnp(words), limits};
    visit_message(reader);
  });
  return failure == nullptr;
}

bool is_sound(std::span<const uint64_t> words, const capnp::StructSchema& schema) {
  return is_sound(words, [&](capnp::MessageReader& reader) { read_all_pointers(reader.getRoot<capnp::AnyStruct>(), schema); });
}

block_ptr check(std::span<const uint64_t> words, const capnp::StructSchema& schema) {
  if (!is_sound(words, schema))
    return nullptr;
  auto copy = std::make_unique_for_overwrite<uint64_t[]>(words.size());
  std::memcpy(copy.get(), words.data(), words.size_bytes());
  return caf::make_counted<block>(std::move(copy), words.size());
}

std::span<const uint64_t> words_of(capnp::Data::Reader data) {
  if (data.size() % sizeof(uint64_t) != 0 || reinterpret_cast<uintptr_t>(data.begin()) % sizeof(uint64_t) != 0)
    return {};
  return {reinterpret_cast<const uint64_t*>(data.begin()), data.size() / sizeof(uint64_t)};
}

message_builder::message_builder(size_t expected_words) : first_{zeroed(expected_words + 1)}, first_size_{expected_words} {}

message_builder::~message_builder() noexcept = default;

kj::ArrayPtr<capnp::word> message_builder::allocateSegment(unsigned minimum_size) {
  if (!first_used_ && minimum_size <= first_size_) {
    first_used_ = true;
    return {reinterpret_cast<capnp::word*>(first_.get() + 1), first_size_};
  }
  // Segment sizes double, so that a builder needs few segments. The unused part of the last one takes memory too.
  constexpr size_t max_spare_words = (4u << 20) / sizeof(uint64_t);
  auto size = std::max<size_t>(minimum_size, std::min(first_size_ << std::min<size_t>(more_.size() + 1, 10), max_spare_words));
  more_.push_back(zeroed(size));
  return {reinterpret_cast<capnp::word*>(more_.back().get()), size};
}

block_ptr message_builder::take() {
  auto segments = getSegmentsForOutput();
  if (segments.size() == 1 && first_used_) {
    auto size = segments[0].size();
    first_[0] = static_cast<uint64_t>(size) << 32;
    return caf::make_counted<block>(std::move(first_), size + 1);
  }
  // The message exceeded its expected size, so copy it into a single segment.
  capnp::SegmentArrayMessageReader source{segments, capnp::ReaderOptions{UINT64_MAX, nesting_limit}};
  auto root = source.getRoot<capnp::AnyPointer>();
  message_builder flat{root.targetSize().wordCount + 2};
  flat.setRoot(root);
  return flat.take();
}

namespace {

/// Flags in the size field (recent_blocks.hpp). After `repeated` follows the number of an earlier block. After `numbered` follow
/// a number for this block, and its words. `stays_known` modifies `repeated`, and only envelopes have it.
constexpr uint64_t repeated = uint64_t{1} << 63, numbered = uint64_t{1} << 62, stays_known = uint64_t{1} << 61;

} // namespace

caf::error save_words(caf::serializer& sink, std::span<const uint64_t> words) {
  auto size = static_cast<uint64_t>(words.size());
  if (auto* transfer = block_transfer::current;
      transfer && transfer->pvalue_ && transfer->pvalue_->words().data() == words.data()) {
    auto known = transfer->blocks_.take_number(*transfer->pvalue_, transfer->keeps_);
    auto reference = transfer->keeps_ ? repeated | stays_known : repeated;
    auto number = known.value_or(transfer->blocks_.next_number());
    if (auto problem = sink(known ? reference : numbered | size, number); problem || known)
      return problem;
    transfer->blocks_.add(number, std::exchange(transfer->pvalue_, nullptr));
  } else if (auto problem = sink.apply(size)) {
    return problem;
  }
  return sink.apply_raw(words.size_bytes(), const_cast<uint64_t*>(words.data()));
}

caf::error load_words(caf::deserializer& source, const capnp::StructSchema& schema, block_ptr& content) {
  uint64_t size = 0, number = 0;
  if (auto problem = source.apply(size))
    return problem;
  auto* transfer = (size & (repeated | numbered)) != 0 ? block_transfer::current : nullptr;
  if (transfer && schema != capnp::Schema::from<schema::Pvalue>())
    return caf::sec::invalid_argument;
  if (transfer)
    if (auto problem = source.apply(number))
      return problem;
  if (transfer && (size & repeated) != 0) {
    content = transfer->blocks_.take_block(number, (size & stays_known) != 0);
    return content ? caf::error{} : caf::error{caf::sec::invalid_argument};
  }
  if (transfer)
    size &= ~numbered;
  if (size * sizeof(uint64_t) > message_limit_bytes || size > message_limit_bytes)
    return caf::sec::invalid_argument;
  auto words = std::make_unique_for_overwrite<uint64_t[]>(size);
  if (auto problem = source.apply_raw(size * sizeof(uint64_t), words.get()))
    return problem;
  if (!is_sound({words.get(), size}, schema))
    return caf::sec::invalid_argument;
  content = caf::make_counted<block>(std::move(words), size);
  if (transfer)
    transfer->blocks_.add(number, content);
  return caf::none;
}

} // namespace synod
