// Divides the memory of a node among the limits that no operator has set.
#pragma once

#include <algorithm>
#include <cstdint>

/// Each function takes the memory of a node, and returns the default of one limit, in bytes. They decide which commands fail
/// after a restore, so changing `store_bytes` or `script_bytes` needs a new version of the store.
namespace synod::memory_budget {

constexpr uint64_t mebibyte = 1U << 20U;

/// The buffers of Paxos, of the links and of one large reply do not shrink with the memory.
constexpr uint64_t fixed_bytes = 512 * mebibyte;

constexpr uint64_t in_whole_mebibytes(uint64_t bytes) {
  return std::max(mebibyte, bytes / mebibyte * mebibyte);
}

/// For `maxmemory`: 40 %, falling to 25 % at 1 GiB and below. A snapshot in progress and the allocator add to the data.
constexpr uint64_t store_bytes(uint64_t memory) {
  return in_whole_mebibytes(std::clamp((memory - std::min(memory, fixed_bytes)) / 2, memory / 4, memory / 5 * 2));
}

/// For `synod-script-memory`. A script can need this much in Lua, in the store, in its reply, and in the client's output.
constexpr uint64_t script_bytes(uint64_t memory) {
  return in_whole_mebibytes(std::min(memory / 16, 512 * mebibyte));
}

/// For a gateway's `unread-limit`, which must hold the largest reply.
constexpr uint64_t unread_bytes(uint64_t memory) {
  return in_whole_mebibytes(std::clamp(memory / 8, 64 * mebibyte, 512 * mebibyte));
}

/// For one SQL query: its rows on their way to the client, and the growth of the process while it runs.
constexpr uint64_t query_bytes(uint64_t memory) {
  return memory / 3;
}

} // namespace synod::memory_budget
