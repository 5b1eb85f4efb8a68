#include "synod/messages/varint.hpp"

#include <doctest/doctest.h>

#include <optional>
#include <string>

namespace synod::varint_test {

std::optional<uint64_t> read(const std::string& bytes) {
  uint64_t number = 0;
  const char *from = bytes.data(), *end = from + bytes.size();
  return read_varint(from, end, number) && from == end ? std::optional{number} : std::nullopt;
}

TEST_CASE("a varint of any size is read back, unless its last byte is missing") {
  for (unsigned bits = 0; bits < 64; ++bits)
    for (auto number : {uint64_t{1} << bits, UINT64_MAX >> bits, uint64_t{0}}) {
      std::string bytes;
      write_varint(std::back_inserter(bytes), number);
      CHECK(bytes.size() == varint_bytes(number));
      CHECK(read(bytes) == number);
      CHECK_FALSE(read(bytes.substr(0, bytes.size() - 1)));
    }
}

TEST_CASE("a varint with more than 64 bits is refused") {
  CHECK_FALSE(read(std::string(9, '\xff') + '\x02'));
  CHECK_FALSE(read(std::string(10, '\x80') + '\x01'));
}

} // namespace synod::varint_test
