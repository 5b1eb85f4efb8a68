#include "synod/actors/role/hosting/system_random.hpp"

#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace synod {

uint64_t system_random() {
  uint64_t bits = 0;
  if (::getentropy(&bits, sizeof bits) != 0)
    throw std::system_error{errno, std::generic_category(), "getentropy"};
  return bits;
}

} // namespace synod
