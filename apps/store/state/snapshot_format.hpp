// The format of the key-value state machine's snapshots.
#pragma once

#include "synod/actors/role/diagnostics/simulator_hooks.hpp"

#include <cstdint>
#include <string_view>

/// Numbers are varints, and a text is its size and its bytes. The first chunk starts with the head:
///
///     `magic`
///     store limit, synod-script-limit, synod-script-memory, log time, notify-keyspace-events, limit of the change feed
///     number of gateways       of each: node, start, slot of creation, deadline
///     number of databases      of each: index, last version, removals
///     removals                 the number of shards that keys were removed from; of each: its index and its removal version
///
/// Entries follow in any order: space, type, key, deadline, version, size. The size counts the bytes of a string, or the items of
/// a tree. Parts follow until the size is reached. A part of a string is a text. A part of a tree is a number of items, and the
/// key and the value of each as texts. A chunk may end before any part.
namespace synod::redis::snapshot_format {

/// Ends with the number of the format.
constexpr std::string_view magic{"keyvalue\1"};

/// The space of an entry is its database, or one of these.
constexpr uint64_t change_feed_space = 16;
constexpr uint64_t subscribers_space = 17; ///< The entry's version is the gateway's node.
constexpr uint64_t scripts_space = 18;
constexpr uint64_t receipts_space = 19;
constexpr uint64_t skipped_space = 20;    ///< in backups of release 0.10.0: a tree of scripts that had failed
constexpr uint64_t bulk_limit_space = 21; ///< an empty string, whose version is proto-max-bulk-len
constexpr uint64_t busy_space = 22;       ///< an empty string that expires at `machine::busy_until`
constexpr uint64_t memory_space = 23;     ///< from version 4 on: an empty string, whose version is `store_limits::memory_bytes`

/// A part ends as soon as it has this size. The digest depends on it.
constexpr auto& part_bytes = shrinkable<"store: bytes of a part of a snapshot's entry", 32u << 10, 64, affects::results>();

} // namespace synod::redis::snapshot_format
