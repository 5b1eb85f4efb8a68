#include "synod/actors/role/digest.hpp"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <spdlog/fmt/fmt.h>

#include <stdexcept>

namespace synod {

digest sha256(std::string_view text) {
  digest result;
  if (::EVP_Digest(text.data(), text.size(), result.data(), nullptr, ::EVP_sha256(), nullptr) != 1)
    throw std::runtime_error{"libcrypto cannot compute SHA-256"};
  return result;
}

digest hmac_sha256(std::string_view key, std::string_view text) {
  digest result;
  if (!::HMAC(::EVP_sha256(), key.data(), static_cast<int>(key.size()), reinterpret_cast<const unsigned char*>(text.data()),
              text.size(), result.data(), nullptr))
    throw std::runtime_error{"libcrypto cannot compute HMAC-SHA256"};
  return result;
}

digest secure_random_bytes() {
  digest result;
  if (::RAND_bytes(result.data(), static_cast<int>(result.size())) != 1)
    throw std::runtime_error{"libcrypto cannot generate random bytes"};
  return result;
}

std::string to_hex(const digest& bytes) {
  std::string text;
  for (unsigned byte : bytes)
    text += fmt::format("{:02x}", byte);
  return text;
}

bool equal_in_constant_time(std::string_view a, std::string_view b) {
  return a.size() == b.size() && ::CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

} // namespace synod
