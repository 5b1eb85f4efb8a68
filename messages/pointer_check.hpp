// Validates a message from outside, so that no later read of it can throw.
#pragma once

#include <capnp/any.h>
#include <capnp/schema.h>

namespace synod {

/// Reads every pointer once, as the schema describes it. Throws if a pointer is invalid, if `Operations` are malformed, or if a
/// union has a member of a later version, which readers would mistake for a known one.
///
/// Looks each schema up only once. With Cap'n Proto's reflection, a long reply took longer to validate than to compute.
void read_all_pointers(capnp::AnyStruct::Reader value, const capnp::StructSchema& schema);

} // namespace synod
