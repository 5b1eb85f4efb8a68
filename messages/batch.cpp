#include "synod/messages/batch.hpp"

#include <xxhash.h>

namespace synod {

uint64_t fingerprint(schema::Batch::Reader value) {
  auto words = capnp::AnyStruct::Reader{value}.canonicalize();
  auto bytes = words.asBytes();
  return XXH3_64bits(bytes.begin(), bytes.size());
}

bool same_value(schema::Batch::Reader a, schema::Batch::Reader b) {
  return capnp::AnyStruct::Reader{a} == capnp::AnyStruct::Reader{b};
}

bool has_client_requests(schema::Batch::Reader value) {
  for (auto request : value.getRequests())
    if (!request.isConfiguration())
      return true;
  return false;
}

bool is_membership_change(schema::Batch::Reader value) {
  return value.getRequests().size() > 0 && !has_client_requests(value);
}

message<schema::Request> copy_of(schema::Request::Reader source) {
  builder<schema::Request> copy{source.totalSize().wordCount * sizeof(capnp::word) + 64};
  if (source.isCommands())
    copy->setCommands(source.getCommands());
  else if (source.isConfiguration())
    copy->setConfiguration(source.getConfiguration());
  else if (source.isClose())
    copy->setClose(source.getClose());
  else
    copy->setOpen(source.getOpen());
  copy->setOnlyFences(source.getOnlyFences());
  return copy.finish();
}

} // namespace synod
