#include "synod/apps/library/ordered_keys.hpp"

namespace synod::encoding::internal {

/// A zero byte is followed by 1 within the text, and by 0 at its end.
void write_key_text(std::string& to, std::string_view text) {
  for (size_t zero; (zero = text.find('\0')) != text.npos; text.remove_prefix(zero + 1))
    to.append(text.substr(0, zero + 1)) += '\1';
  to.append(text).append(2, '\0');
}

std::string read_key_text(std::string_view& from) {
  std::string text;
  for (auto continues = true; continues;) {
    auto zero = from.find('\0');
    continues = from[zero + 1] != '\0';
    text += from.substr(0, zero + continues);
    from.remove_prefix(zero + 2);
  }
  return text;
}

} // namespace synod::encoding::internal
