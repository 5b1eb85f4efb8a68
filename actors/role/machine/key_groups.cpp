#include "synod/actors/role/machine/key_groups.hpp"

#include <boost/crc.hpp>

namespace synod {

unsigned hash_slot(std::string_view key) {
  if (auto open = key.find('{'); open != key.npos)
    if (auto close = key.find('}', open); close != key.npos && close > open + 1)
      key = key.substr(open + 1, close - open - 1);
  boost::crc_xmodem_t checksum;
  checksum.process_bytes(key.data(), key.size());
  return checksum.checksum() % hash_slot_count;
}

unsigned group_of_key(std::string_view key, unsigned count) {
  return static_cast<unsigned>(uint64_t{hash_slot(key)} * count / hash_slot_count);
}

} // namespace synod
