// The Redis serialization protocol, versions 2 and 3: bytes to commands, replies to bytes.
#pragma once

#include "synod/messages/client.capnp.h"
#include "synod/messages/packed_reply.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace synod::resp {

struct limits {
  size_t command_bytes = 8u << 20; ///< for all arguments of one command; a larger command is skipped and refused
};

constexpr int64_t max_arguments = INT32_MAX;              ///< a higher count is a protocol error, as in Redis
constexpr int64_t max_bulk_bytes = 512ll << 20;           ///< a higher length is a protocol error, as in Redis
constexpr size_t line_bytes = 64u << 10;                  ///< an inline command or a length line
constexpr int64_t max_arguments_before_login = 10;        ///< as with Redis
constexpr int64_t max_bulk_bytes_before_login = 16 << 10; ///< as with Redis; also for an inline command

/// Splits a byte stream into commands: arrays of bulk strings, or inline lines.
/// Bound: keeps the unparsed input, and about as many parsed bytes. Frees large buffers after a large command.
class parser {
public:
  enum class outcome {
    incomplete, ///< more bytes are needed
    command,    ///< `arguments` returns the command
    too_large,  ///< a command above the limit was skipped; see `error`
    broken,     ///< protocol error, see `error`; the parser cannot continue
  };

  explicit parser(limits bounds) : limits_{bounds} {}

  void feed(std::string_view bytes);
  /// While set, a command above the limits `…_before_login` is a protocol error.
  void awaits_login(bool on) { awaits_login_ = on; }

  /// Parses the next command. Skips empty lines and empty arrays.
  outcome next();

  /// Returns the arguments of the last command. The views are valid until the next `feed` or `next`.
  const std::vector<std::string_view>& arguments() const { return arguments_; }
  const std::string& error() const { return error_; }
  const limits& bounds() const { return limits_; }
  size_t buffered_bytes() const { return buffer_.size() - position_; }
  /// Returns the memory in use. The unused capacity for an incomplete argument is at most as large.
  size_t used_bytes() const {
    return buffer_.size() + spans_.capacity() * sizeof(decltype(spans_)::value_type)
           + arguments_.capacity() * sizeof(decltype(arguments_)::value_type) + unquoted_.capacity() * sizeof(std::string);
  }
  /// Returns the capacity of the buffers, for tests of the bound.
  size_t held_bytes() const { return used_bytes() + buffer_.capacity() - buffer_.size(); }

private:
  outcome next_inline(std::string_view line);
  void drop_parsed();
  bool read_whole_command();
  outcome read_bulk();
  bool read_line(std::string_view& line);
  outcome read_length(char first, std::optional<int64_t>& number, const char* too_long);
  outcome fail(std::string text);
  outcome refuse_too_large();
  bool has_too_many_words() const { return awaits_login_ && unquoted_.size() > max_arguments_before_login; }
  bool split_inline(std::string_view line);
  static bool read_quoted(std::string_view line, size_t& position, std::string& word);

  limits limits_;
  std::string buffer_;
  size_t position_ = 0;       // of the first unparsed byte
  size_t searched_ = 0;       // where the search for a line end continues
  int64_t remaining_ = 0;     // missing arguments of the current command
  int64_t bulk_bytes_ = -1;   // size of the current argument; -1 before its length line
  uint64_t skip_bytes_ = 0;   // rest of an argument that is being skipped
  bool is_too_large_ = false; // the current command exceeds the limit
  uint64_t command_bytes_ = 0;
  std::vector<std::pair<size_t, size_t>> spans_; // of the arguments so far: offset and size
  std::vector<std::string> unquoted_;
  std::vector<std::string_view> arguments_;
  std::string error_;
  bool broken_ = false;
  bool awaits_login_ = false;
};

/// Clears a string or a vector and frees its memory. Assigning an empty container may keep the capacity.
template <class T>
void clear_and_free(T& container) {
  container.clear();
  container.shrink_to_fit();
}

/// Appends replies to a buffer in the protocol version of a connection.
///
/// Bound: the buffer grows to `limit_bytes` + 1 at most. The writer is then `full`, and the caller must discard the incomplete
/// reply.
class writer {
public:
  static constexpr size_t no_limit = SIZE_MAX / 2;

  writer(std::string& out, int version, size_t limit_bytes = no_limit)
    : out_{out}, version_{version}, limit_bytes_{limit_bytes} {}

  /// Returns whether the buffer has exceeded the limit.
  bool full() const { return out_.size() > limit_bytes_; }

  void nil();
  void no_array();
  void status(std::string_view text);
  void error(std::string_view text);
  void integer(int64_t number);
  void bulk(std::string_view bytes);
  void array(size_t size);
  void map(size_t pairs); ///< an array of twice the size in version 2
  void set(size_t size);
  void verbatim(std::string_view text); ///< a bulk string in version 2
  void boolean(bool value);
  void decimal(std::string_view text); ///< a bulk string in version 2
  void push(size_t size);              ///< an array in version 2
  void reply(schema::Reply::Reader source);

  /// Returns a writer for the same buffer with another protocol version.
  writer in_version(int version) const { return {out_, version, limit_bytes_}; }
  int version() const { return version_; }

private:
  void put(std::string_view bytes) { out_ += bytes.substr(0, full() ? 0 : limit_bytes_ + 1 - out_.size()); }
  void header(char type, int64_t number);
  void shaped_text(std::string_view text, schema::Reply::Shape shape);
  void elements(capnp::List<schema::Reply>::Reader all, schema::Reply::Shape shape);
  void packed_value(packed_reply::reader& from, size_t depth);

  std::string& out_;
  int version_;
  size_t limit_bytes_;
};

} // namespace synod::resp
