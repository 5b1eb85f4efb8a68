// A compact form of a reply with nested arrays. Sessions keep replies, so the format must never change.
#pragma once

#include "synod/messages/varint.hpp"

#include <bit>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// A tree of `schema::Reply` needs 16 bytes for each value, and repeats the field names of each struct. A packed reply needs
/// about a tenth of that, and a reader still needs no types.
///
///     reply       the number of definitions, the definitions, one value
///     definition  the number of fields, and their names as texts
///     value       a `kind` in one byte, and what that kind describes
///
/// Numbers are varints. A text is its size and its bytes.
namespace synod::packed_reply {

constexpr uint16_t first_rules = 3;
constexpr size_t max_depth = 8; ///< of arrays, maps and records

enum class kind : uint8_t {
  nil,
  integer,    ///< a number with the sign in its lowest bit
  big_number, ///< likewise, for the bits of an unsigned number above `INT64_MAX`
  text,
  real,   ///< the bits of a `double`, with its bytes swapped
  array,  ///< the number of values, which follow
  map,    ///< likewise; see `Reply.Shape`
  pairs,  ///< likewise
  record, ///< likewise, with the index of a definition in two bytes after the number
};

/// A value without the values in it.
struct token {
  kind what = kind::nil;
  uint16_t definition = 0; ///< of a record
  int64_t integer = 0;     ///< also the bits of a real
  size_t size = 0;         ///< the number of values in it
  std::string_view text{};

  bool has_values() const { return what >= kind::array; }
  double real() const { return std::bit_cast<double>(integer); }
};

/// Returns the shortest text that is parsed as `value`.
std::string real_text(double value);

/// Appends values in the order of their starts.
class writer {
public:
  /// Returns the index of a new definition. The names must outlive the writer.
  uint16_t define(std::span<const std::string> names);

  void nil() { values_ += static_cast<char>(kind::nil); }
  void integer(int64_t value, kind what = kind::integer) {
    head(what, static_cast<uint64_t>(value) << 1 ^ (value < 0 ? UINT64_MAX : 0));
  }
  void real(double value);
  void text(std::string_view value) {
    head(kind::text, value.size());
    values_ += value;
  }
  void array(size_t size, kind what = kind::array) { head(what, size); }
  void record(uint16_t definition) {
    head(kind::record, definitions_[definition].size());
    values_ += static_cast<char>(definition);
    values_ += static_cast<char>(definition >> 8);
  }

  /// Returns the values so far.
  std::string_view values() const { return values_; }
  /// Sorts the last entries by their replies. `starts` has their ascending offsets in `values`.
  void sort(std::span<const size_t> starts);
  /// Returns the reply.
  std::string finish() &&;

private:
  void head(kind what, uint64_t number) {
    values_ += static_cast<char>(what);
    write_varint(std::back_inserter(values_), number);
  }
  void renumber();

  std::vector<std::span<const std::string>> definitions_;
  std::string values_;
  bool is_reordered_ = false;
};

/// Reads values in the order of their starts. Malformed bytes read as nil, and no size exceeds the number of remaining bytes.
class cursor {
public:
  explicit cursor(std::string_view values = {}) : next_{values.data()}, end_{next_ + values.size()} {}

  bool at_end() const { return next_ == end_; }
  size_t left() const { return static_cast<size_t>(end_ - next_); }
  token next() {
    token found{.what = at_end() ? kind::nil : static_cast<kind>(*next_++)};
    if (found.what == kind::text) {
      found.text = take(size());
    } else if (found.what == kind::integer || found.what == kind::big_number) {
      auto bits = number();
      found.integer = static_cast<int64_t>(bits >> 1 ^ (bits % 2 == 1 ? UINT64_MAX : 0));
    } else if (found.what == kind::real) {
      found.integer = static_cast<int64_t>(std::byteswap(number()));
    } else if (found.what > kind::record) {
      found.what = kind::nil;
    } else if (found.has_values()) {
      found.size = size();
      if (auto index = take(found.what == kind::record ? 2 : 0); index.size() == 2)
        found.definition = static_cast<uint16_t>(static_cast<uint8_t>(index[0]) | static_cast<uint8_t>(index[1]) << 8);
    }
    return found;
  }
  /// Skips this many values, with all values in them.
  void skip(size_t count) {
    for (; count > 0 && !at_end(); --count)
      count += next().size;
  }

protected:
  size_t size() {
    auto wanted = number();
    return wanted <= left() ? wanted : 0;
  }
  std::string_view take(size_t bytes) {
    const std::string_view taken{next_, bytes <= left() ? bytes : 0};
    next_ += taken.size();
    return taken;
  }

private:
  uint64_t number() {
    uint64_t found = 0;
    return read_varint(next_, end_, found) ? found : 0;
  }

  const char* next_;
  const char* end_;
};

/// A cursor for a whole reply, whose bytes must outlive it.
class reader : public cursor {
public:
  reader() = default;
  explicit reader(std::string_view reply);

  /// Returns the name of a record's field, or an empty text if its definition lacks one.
  std::string_view name(const token& record, size_t field) const {
    auto is_defined = record.definition < definitions_.size() && field < definitions_[record.definition].size();
    return is_defined ? definitions_[record.definition][field] : "";
  }

private:
  std::vector<std::vector<std::string_view>> definitions_;
};

} // namespace synod::packed_reply
