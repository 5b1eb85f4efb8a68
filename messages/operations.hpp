// The packed encoding of client operations.
#pragma once

#include "synod/messages/client.capnp.h"
#include "synod/messages/varint.hpp"

#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace synod {

/// A command's name and arguments, as views into the message that contains them.
using arguments = std::span<const std::string_view>;

/// One operation of a request or query. The encoding is one byte for the kind, followed by:
///
/// - command: a list of the arguments
/// - versions: a list of the keys
/// - transaction: the number of watched keys; for each key a text and its version (8 bytes, little endian); the number of
///   commands; for each command a list
/// - close, keep_alive: nothing
///
/// A list is a count followed by texts. A text is a size followed by bytes. Counts and sizes are varints (LEB128).
///
/// Bound: `max_texts` texts per operation, because each decoded text needs a view of 16 bytes. Each command of a transaction
/// counts as one additional text.
class operation {
public:
  enum class kind : uint8_t {
    command,     ///< for the state machine
    versions,    ///< reads the versions of keys for a later transaction; the reply is a list of integers
    transaction, ///< commands that are performed atomically if every watched key still has its version
    close,       ///< closes the session
    keep_alive,  ///< keeps the session from expiring
  };
  static constexpr size_t max_texts = size_t{4} << 20;

  struct watched_key {
    std::string_view key;
    uint64_t version; ///< as returned by the state machine's `version()`
  };

  kind what() const { return what_; }
  /// Returns the arguments of a `command`, or the keys of `versions`.
  arguments texts() const { return texts_; }
  /// The next three functions apply to transactions.
  std::span<const watched_key> watched() const { return watched_; }
  size_t commands() const { return ends_.size(); }
  arguments command(size_t index) const {
    size_t begin = index == 0 ? 0 : ends_[index - 1];
    return arguments{texts_}.subspan(begin, ends_[index] - begin);
  }

private:
  friend class operation_reader;

  kind what_ = kind::keep_alive;
  std::vector<std::string_view> texts_; // of all its lists
  std::vector<size_t> ends_;            // of each list, in texts_
  std::vector<watched_key> watched_;
};

/// Maximum number of operations in a request or query. A size limit is not enough: one byte can cause a reply of 24 bytes or
/// more.
constexpr uint32_t max_operations = 64u << 10;

/// Returns whether all operations can be decoded, and their number matches `count` and is at most `max_operations`.
bool is_sound(schema::Operations::Reader operations);

/// Decodes operations in order, and stops at the first invalid one. Reuses its storage to avoid allocations.
class operation_reader {
public:
  operation_reader() = default;
  explicit operation_reader(schema::Operations::Reader all) { begin(all); }

  void begin(schema::Operations::Reader all);
  /// Advances to the next operation. Returns false at the end.
  bool next() { return next(current_); }
  /// Like `next()`, but decodes into the caller's object, which allows reading ahead.
  bool next(operation& into);
  /// Returns the current operation. It is valid until the next call of `next()`, and only while the message exists.
  const operation& operator*() const { return current_; }
  const operation* operator->() const { return &current_; }

private:
  std::span<const uint8_t> rest_;
  uint32_t left_ = 0;
  operation current_;
};

/// Packs operations. A text is any type that converts to `std::string_view`. Throws `std::length_error` if an operation exceeds
/// `operation::max_texts`; the packed bytes are then invalid.
class operation_writer {
public:
  template <class Texts>
  void command(const Texts& words) {
    begin(operation::kind::command);
    list(words);
  }
  void command(std::initializer_list<std::string_view> words) { command<std::initializer_list<std::string_view>>(words); }

  template <class Texts>
  void versions(const Texts& keys) {
    begin(operation::kind::versions);
    list(keys);
  }
  void versions(std::initializer_list<std::string_view> keys) { versions<std::initializer_list<std::string_view>>(keys); }

  /// `watched`: pairs of a key and its version.
  template <class Watched, class Commands>
  void transaction(const Watched& watched, Commands&& commands) {
    begin(operation::kind::transaction);
    count(static_cast<size_t>(std::ranges::distance(watched)));
    for (auto& [key, version] : watched) {
      text(key);
      fixed_uint64(version);
    }
    count(static_cast<size_t>(std::ranges::distance(commands)));
    for (auto&& command : commands)
      list(command);
  }

  /// Appends operations that are already packed.
  void append(schema::Operations::Reader packed) {
    count_ += packed.getCount();
    bytes_.append(reinterpret_cast<const char*>(packed.getPacked().begin()), packed.getPacked().size());
  }

  void close() { begin(operation::kind::close); }
  void keep_alive() { begin(operation::kind::keep_alive); }

  uint32_t count() const { return count_; }
  size_t size_bytes() const { return bytes_.size(); }
  void write(schema::Operations::Builder to) const { write(to, {count_, bytes_.size()}); }

  /// The size of a run of operations. Callers compute it from `count()` and `size_bytes()` while packing.
  struct extent {
    uint32_t count;
    size_t bytes;
  };
  /// Writes the operations of `part`, which follow those of `skipped`.
  void write(schema::Operations::Builder to, extent part, extent skipped = {}) const;
  void drop_front(extent part);
  void clear() { drop_front({count_, bytes_.size()}); }

private:
  void begin(operation::kind operation_kind) {
    ++count_;
    text_budget_ = operation::max_texts;
    bytes_ += static_cast<char>(operation_kind);
  }
  void number(size_t value) { write_varint(std::back_inserter(bytes_), value); }
  void count(size_t value) {
    if (value > text_budget_)
      throw std::length_error{"an operation has too many texts"};
    text_budget_ -= value;
    number(value);
  }
  void text(std::string_view value) {
    number(value.size());
    bytes_ += value;
  }
  void fixed_uint64(uint64_t value) {
    for (int i = 0; i < 8; ++i, value >>= 8)
      bytes_ += static_cast<char>(value);
  }
  template <class Texts>
  void list(const Texts& texts) {
    count(std::size(texts));
    for (auto& word : texts)
      text(word);
  }

  std::string bytes_;
  uint32_t count_ = 0;
  size_t text_budget_ = 0; // remaining for the current operation
};

} // namespace synod
