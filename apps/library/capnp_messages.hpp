// Cap'n Proto messages as commands, results, notifications and fields.
#pragma once

#include "synod/apps/library/command_encoding.hpp"
#include "synod/messages/message.hpp"

#include <cstring>

/// Lets `synod::message<Schema>` appear wherever a plain struct can. Build one with `synod::builder<Schema>`. Synod aligns and
/// validates the bytes before `apply` sees them. As an argument, a message is one segment in Cap'n Proto's stream format.
template <class Schema>
struct synod::encoding::codec<synod::message<Schema>> {
  static std::string to_argument(const message<Schema>& value) { return std::string{view(value.as_data())}; }

  /// Empty bytes give a null message, whose fields have their default values.
  static message<Schema> from_argument(std::string_view bytes) {
    if (bytes.empty())
      return {};
    std::vector<uint64_t> words(bytes.size() / sizeof(uint64_t) + 1);
    std::memcpy(words.data(), bytes.data(), bytes.size());
    words.pop_back();
    auto checked = bytes.size() % sizeof(uint64_t) == 0 ? message<Schema>::from(words) : std::nullopt;
    if (!checked)
      throw decode_error{"expected a Cap'n Proto message of one segment"};
    return *checked;
  }

  static void write(writer& to, const message<Schema>& value) { to.text(view(value.as_data())); }
  static void read(reader& from, message<Schema>& value) { value = from_argument(from.text()); }
};
