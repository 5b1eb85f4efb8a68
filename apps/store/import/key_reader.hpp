// Reads keys of any supported type, and turns them into the commands that create them.
#pragma once

#include "synod/apps/store/import/redis_client.hpp"

#include <span>

namespace synod::ctl {

/// A key, and what `key_reader` has found out about it.
struct scanned_key {
  std::string name;
  std::string temporary_name{}; ///< the key that the commands create
  std::string type{};           ///< the reply to TYPE; "none" if the key was deleted or has expired
  std::string problem{};        ///< why the key cannot be copied; empty if it can
  std::string omitted{};        ///< a feature of the key that its copy lacks, or empty
  uint64_t digest = 0;          ///< equal for equal contents, regardless of the server and of the order of a scan
  std::optional<std::chrono::sys_time<std::chrono::milliseconds>> deadline{}; ///< by this host's clock
  bool is_busy = false; ///< The key has changed during the last attempt to read it, which may have caused the problem.

  bool is_gone() const { return type == "none"; }
};

/// Reads the keys of the selected database, from Redis or from Synod. The content of a key is that of one moment: a small key is
/// read with one command, and a large key under WATCH. Only the groups of a stream can change unnoticed, as WATCH ignores them.
///
/// Bound: the pages of a large key aim at `page_bytes`, and have at most `max_page_elements`.
class key_reader {
public:
  static constexpr int64_t max_small_key_bytes = 64 << 10;
  static constexpr size_t page_bytes = 1u << 20;
  static constexpr size_t max_page_elements = 1024;
  static constexpr int max_attempts = 3;

  /// Receives the commands that create `temporary_name`. It may set the key's `problem`, also later, to stop the reading.
  using writer = std::function<void(scanned_key&, const redis_command&)>;

  key_reader(redis_client& server, writer write);

  /// Reads the small keys in one pipeline. Returns the other keys, which need `read_large`.
  std::vector<scanned_key*> read_small(std::span<scanned_key> keys);
  /// Reads a key in pages. Starts again if the key changes meanwhile, and sets its `problem` after `max_attempts`.
  void read_large(scanned_key& key);

private:
  using page_request = std::function<void(size_t count, redis_client::handler)>;

  void request_page(const scanned_key& key, const std::string& cursor, size_t count, redis_client::handler on_reply);
  redis_reply fetch_page(const page_request& request, size_t& count);
  void write_page(scanned_key& key, const std::string& cursor, const redis_reply& page);
  void write_expiry(scanned_key& key, int64_t remaining_ms);
  void read_content(scanned_key& key);
  void read_stream(scanned_key& key);
  void read_group(scanned_key& key, const redis_reply& group);
  void for_each_by_id(scanned_key& key, const redis_command& start, const redis_client::handler& use);

  redis_client& server_;
  writer write_;
  size_t page_elements_ = 0; // for the next page of the present large key
};

} // namespace synod::ctl
