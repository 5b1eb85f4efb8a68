#include "synod/actors/transport/basp_codec.hpp"

#include "synod/messages/roles.hpp"

#include <caf/binary_deserializer.hpp>
#include <caf/binary_serializer.hpp>

#include <endian.h>

#include <array>
#include <cstring>

namespace synod::basp_codec {

namespace {

using caf::io::basp::header;

constexpr size_t word_bytes = sizeof(uint64_t);

uint64_t load_word(const char* from) {
  uint64_t word = 0;
  std::memcpy(&word, from, word_bytes);
  return be64toh(word);
}

void store_word(char* to, uint64_t value) {
  auto word = htobe64(value);
  std::memcpy(to, &word, word_bytes);
}

void append_word(std::vector<char>& out, uint64_t value) {
  out.resize(out.size() + word_bytes);
  store_word(&out[out.size() - word_bytes], value);
}

/// The layout of a frequent message: a Cap'n Proto message alone, or between an atom and an ack offset.
struct shape {
  bool has_ack_offset;
  const std::type_info* type;
  link_lane lane;
  capnp::StructSchema schema;
  std::string prefix; // no stages, no type number, and the names of the types
  const block_ptr& (*block_of)(const void* element);
  caf::mailbox_element_ptr (*make)(caf::atom_value, block_ptr, uint64_t ack_offset);
};

template <class Schema, bool HasAckOffset = false>
shape shape_of() {
  using type = message<Schema>;
  std::string name = caf::type_name_by_id<caf::type_id<type>::value>::value;
  auto names = HasAckOffset ? "@<>+@atom+" + name + "+@u64" : "@<>+" + name;
  auto block_of = [](const void* element) -> const block_ptr& { return static_cast<const type*>(element)->content(); };
  auto make = []([[maybe_unused]] caf::atom_value atom, block_ptr content, [[maybe_unused]] uint64_t ack_offset) {
    if constexpr (HasAckOffset)
      return caf::make_mailbox_element(nullptr, caf::make_message_id(), {}, atom, type{std::move(content)}, ack_offset);
    else
      return caf::make_mailbox_element(nullptr, caf::make_message_id(), {}, type{std::move(content)});
  };
  auto prefix = std::string(3, '\0') + static_cast<char>(names.size()) + names;
  return {HasAckOffset, &typeid(type), lane_of(typeid(type)), capnp::Schema::from<Schema>(), prefix, block_of, make};
}

template <class Predicate>
const shape* find_shape(Predicate matches) {
  using namespace schema;
  static const auto* const all = new std::array{shape_of<AskHighest>(), shape_of<Highest>(), shape_of<Pvalue, true>(),
                                                shape_of<P2b>(), shape_of<Request, true>()};
  auto match = std::find_if(all->begin(), all->end(), matches);
  return match == all->end() ? nullptr : &*match;
}

} // namespace

header read_header(std::string_view bytes) {
  auto word = [&](size_t index) { return load_word(bytes.data() + index * word_bytes); };
  return {static_cast<caf::io::basp::message_type>(bytes[0]),
          static_cast<uint8_t>(bytes[3]),
          static_cast<uint32_t>(word(0)),
          word(1),
          word(2),
          word(3)};
}

bool write_frequent(buffer_choice buffer_for, header frame, const caf::type_erased_tuple& content, recent_blocks& sent) {
  auto has_ack_offset = content.size() == 3 && content.type(0).first == caf::type_nr<caf::atom_value>::value
                        && content.type(2).first == caf::type_nr<uint64_t>::value;
  if (!has_ack_offset && content.size() != 1)
    return false;
  size_t index = has_ack_offset ? 1 : 0;
  auto* known = find_shape([&, type = content.type(index).second](auto& format) {
    return format.type == type && format.has_ack_offset == has_ack_offset;
  });
  if (!known)
    return false;
  auto& block = known->block_of(content.get(index));
  if (!block || block->size_bytes() > message_limit_bytes)
    return false;
  auto& out = buffer_for(known->lane, block->size_bytes());
  auto start = out.size();
  for (auto word : {uint64_t{0}, frame.operation_data, frame.source_actor, frame.dest_actor})
    append_word(out, word);
  out.insert(out.end(), known->prefix.begin(), known->prefix.end());
  if (has_ack_offset)
    append_word(out, static_cast<uint64_t>(content.get_as<caf::atom_value>(0)));
  block_transfer repeated{sent, known->type == &typeid(message<schema::Pvalue>) ? block : nullptr};
  caf::binary_serializer sink{nullptr, out};
  save_words(sink, block->words());
  if (has_ack_offset)
    append_word(out, content.get_as<uint64_t>(2));
  auto payload_bytes = out.size() - start - caf::io::basp::header_size;
  store_word(&out[start], static_cast<uint64_t>(frame.operation) << 56 | uint64_t{frame.flags} << 32 | payload_bytes);
  return true;
}

caf::mailbox_element_ptr read_frequent(std::string_view payload, recent_blocks& received) {
  auto* known = find_shape([&](auto& format) { return payload.starts_with(format.prefix); });
  if (!known || payload.size() < known->prefix.size() + 2 * word_bytes)
    return nullptr;
  payload.remove_prefix(known->prefix.size());
  uint64_t atom = 0, ack_offset = 0;
  if (known->has_ack_offset) {
    atom = load_word(payload.data());
    ack_offset = load_word(payload.data() + payload.size() - word_bytes);
    payload = payload.substr(word_bytes, payload.size() - 2 * word_bytes);
  }
  block_transfer repeated{received};
  caf::binary_deserializer source{nullptr, payload.data(), payload.size()};
  block_ptr block;
  if (load_words(source, known->schema, block))
    return nullptr;
  return known->make(static_cast<caf::atom_value>(atom), std::move(block), ack_offset);
}

} // namespace synod::basp_codec
