#include "synod/apps/store/protocol/resp.hpp"

#include "synod/apps/store/protocol/redis_text.hpp"
#include "synod/messages/message.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

namespace synod::resp {

namespace {

int hex_digit(char c) {
  return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

bool blank(char c) {
  return c == ' ' || (c >= '\t' && c <= '\r');
}

/// Returns whether `c` ends an unquoted word. Unlike `blank`, this excludes vertical tab and form feed.
bool ends_word(char c) {
  return c == ' ' || c == '\t' || c == '\r' || c == '\n' || c == '\0';
}

// Buffers above these capacities are freed when they are mostly unused.
constexpr size_t kept_bytes = 32u << 10;
constexpr size_t kept_arguments = 1024;

constexpr size_t max_announced_factor = 2;

constexpr size_t argument_overhead_bytes = 16; // added to the size of each argument for `limits::command_bytes`

/// Reads a complete line of `first` and a valid length of at most 7 digits, and advances `at`. Returns false for any other input.
/// A zero byte must follow the input.
[[gnu::always_inline]] inline bool take_short_length(const char*& at, char first, size_t& length) {
  auto digit = [&at] { return static_cast<size_t>(*at - '0'); };
  if (*at++ != first || (length = digit()) > 9)
    return false;
  for (++at; *at != '\r'; ++at) {
    if (digit() > 9 || length == 0 || length >= 1'000'000)
      return false;
    length = 10 * length + digit();
  }
  at += 2;
  return at[-1] == '\n';
}

} // namespace

void parser::feed(std::string_view bytes) {
  // Drop parsed bytes only if no span refers to them. Wait until they fill half of the buffer, so that moving the rest is cheap.
  if (spans_.empty() && position_ >= buffer_.size() - position_)
    drop_parsed();
  buffer_.append(bytes);
}

/// Removes the parsed bytes, and frees large buffers unless the current command needs them.
void parser::drop_parsed() {
  buffer_.erase(0, position_);
  searched_ -= std::min(searched_, position_);
  position_ = 0;
  if (bulk_bytes_ < 0 && buffer_.capacity() > kept_bytes && buffer_.size() < buffer_.capacity() / 2)
    buffer_.shrink_to_fit();
  if (remaining_ > 0 || std::max(spans_.capacity(), arguments_.capacity()) <= kept_arguments)
    return;
  clear_and_free(arguments_);
  clear_and_free(spans_);
}

parser::outcome parser::fail(std::string text) {
  broken_ = true;
  error_ = std::move(text);
  return outcome::broken;
}

parser::outcome parser::refuse_too_large() {
  error_ = "ERR command of " + std::to_string(command_bytes_) + " bytes is larger than the limit of "
           + std::to_string(limits_.command_bytes) + " bytes (command-limit)";
  return outcome::too_large;
}

/// Reads an inline command without its line end. Returns false if the line is incomplete, and sets `broken_` if it is too long.
bool parser::read_line(std::string_view& line) {
  auto end = buffer_.find('\n', std::max(searched_, position_));
  if (std::min(end, buffer_.size()) - position_ > (awaits_login_ ? max_bulk_bytes_before_login : line_bytes)) {
    fail("Protocol error: too big inline request");
    return false;
  }
  if (end == std::string::npos) {
    searched_ = buffer_.size();
    return false;
  }
  line = std::string_view{buffer_}.substr(position_, end - position_);
  if (line.ends_with('\r'))
    line.remove_suffix(1);
  position_ = searched_ = end + 1;
  return true;
}

/// Reads a line of the character `first` and a length. Returns `command` if the line was read; `number` is `nullopt` if invalid.
parser::outcome parser::read_length(char first, std::optional<int64_t>& number, const char* too_long) {
  auto end = buffer_.find('\r', std::max(searched_, position_));
  if (end == std::string::npos || end + 1 == buffer_.size()) {
    searched_ = std::min(end, buffer_.size());
    return end == std::string::npos && buffer_.size() - position_ > line_bytes ? fail(too_long) : outcome::incomplete;
  }
  auto begin = std::exchange(position_, end + 2); // As in Redis, the byte after '\r' is not checked.
  searched_ = position_;
  if (buffer_[begin] != first)
    return fail(std::string{"Protocol error: expected '"} + first + "', got '" + buffer_[begin] + "'");
  number = redis::parse_integer(std::string_view{buffer_}.substr(begin + 1, end - begin - 1));
  return outcome::command;
}

/// Reads an array that is complete, valid and within the limits, which saves a tenth of the instructions of a pipelined SET.
/// Returns false for any other input, and leaves it to the incremental parser.
bool parser::read_whole_command() {
  const char *at = buffer_.c_str() + position_, *end = buffer_.c_str() + buffer_.size();
  size_t left = 0, bytes = 0;
  if (awaits_login_ || !take_short_length(at, '*', left) || left == 0 || left > kept_arguments)
    return false;
  for (size_t size = 0; left > 0 && take_short_length(at, '$', size) && size + 2 <= static_cast<size_t>(end - at); --left) {
    arguments_.push_back({at, size});
    at += size + 2;
    bytes += size + argument_overhead_bytes;
  }
  if (left > 0 || bytes > limits_.command_bytes) {
    arguments_.clear();
    return false;
  }
  position_ = static_cast<size_t>(at - buffer_.c_str());
  return true;
}

parser::outcome parser::next() {
  if (broken_)
    return outcome::broken;
  arguments_.clear();
  unquoted_.clear();
  if (unquoted_.capacity() > kept_arguments) { // Many short words take much more memory than their line.
    clear_and_free(unquoted_);
    clear_and_free(arguments_);
  }
  while (remaining_ == 0) {
    spans_.clear();
    if (read_whole_command())
      return outcome::command;
    if (position_ >= buffered_bytes()) // `feed` cannot do this within a command, where each part of a pipeline may end.
      drop_parsed();
    if (buffered_bytes() == 0)
      return outcome::incomplete;
    if (buffer_[position_] != '*') {
      std::string_view line;
      if (!read_line(line))
        return broken_ ? outcome::broken : outcome::incomplete;
      if (auto result = next_inline(line); result != outcome::incomplete)
        return result;
      continue;
    }
    std::optional<int64_t> count;
    if (auto result = read_length('*', count, "Protocol error: too big mbulk count string"); result != outcome::command)
      return result;
    if (!count || *count > max_arguments)
      return fail("Protocol error: invalid multibulk length");
    if (awaits_login_ && *count > max_arguments_before_login)
      return fail("Protocol error: unauthenticated multibulk length");
    remaining_ = std::max<int64_t>(*count, 0);
    command_bytes_ = 0;
    is_too_large_ = false;
  }
  return read_bulk();
}

/// Parses an inline command. Returns `incomplete` for a blank line.
parser::outcome parser::next_inline(std::string_view line) {
  if (!split_inline(line))
    return fail("Protocol error: unbalanced quotes in request");
  if (has_too_many_words())
    return fail("Protocol error: unauthenticated multibulk length");
  command_bytes_ = 0;
  for (auto& word : unquoted_)
    command_bytes_ += word.size() + argument_overhead_bytes;
  if (command_bytes_ > limits_.command_bytes)
    return refuse_too_large();
  for (auto& word : unquoted_)
    arguments_.push_back(word);
  return arguments_.empty() ? outcome::incomplete : outcome::command;
}

/// Splits a line into words. Double quotes allow escapes such as \x41 and \n; single quotes allow only \'. A quote may open
/// inside a word and must close at its end. Returns false if quotes are unbalanced.
bool parser::split_inline(std::string_view line) {
  unquoted_.clear();
  size_t i = 0;
  while (true) {
    while (i < line.size() && blank(line[i]))
      ++i;
    if (i == line.size() || line[i] == '\0' || has_too_many_words()) // As with Redis, zero ends the line.
      return true;
    auto& word = unquoted_.emplace_back();
    while (i < line.size() && !ends_word(line[i])) {
      if (line[i] != '"' && line[i] != '\'') {
        word += line[i++];
        continue;
      }
      if (!read_quoted(line, i, word))
        return false;
      break;
    }
  }
}

/// Appends the quoted text at `i` to `word`, and moves `i` past it. Returns false unless a closing quote ends the word.
bool parser::read_quoted(std::string_view line, size_t& position, std::string& word) {
  auto quote = line[position++];
  for (; position < line.size() && line[position] != '\0'; ++position) {
    auto c = line[position];
    if (c == quote) {
      ++position;
      return position == line.size() || line[position] == '\0' || blank(line[position]);
    }
    auto escaped = c == '\\' && position + 1 < line.size() && (quote == '"' || line[position + 1] == '\'');
    if (!escaped) {
      word += c;
    } else if (quote == '"' && line[position + 1] == 'x' && position + 3 < line.size() && hex_digit(line[position + 2]) >= 0
               && hex_digit(line[position + 3]) >= 0) {
      word += static_cast<char>(hex_digit(line[position + 2]) * 16 + hex_digit(line[position + 3]));
      position += 3;
    } else {
      constexpr std::string_view names = "nrtba", codes = "\n\r\t\b\a";
      auto known = quote == '"' ? names.find(line[position + 1]) : std::string_view::npos;
      word += known == std::string_view::npos ? line[position + 1] : codes[known];
      ++position;
    }
  }
  return false;
}

parser::outcome parser::read_bulk() {
  while (remaining_ > 0) {
    if (skip_bytes_ > 0) {
      auto skipped = std::min<uint64_t>(skip_bytes_, buffer_.size() - position_);
      position_ += skipped;
      skip_bytes_ -= skipped;
      if (skip_bytes_ > 0)
        return outcome::incomplete;
      --remaining_;
      continue;
    }
    if (bulk_bytes_ < 0) {
      std::optional<int64_t> size;
      if (auto result = read_length('$', size, "Protocol error: too big bulk count string"); result != outcome::command)
        return result;
      if (!size || *size < 0 || *size > max_bulk_bytes)
        return fail("Protocol error: invalid bulk length");
      if (awaits_login_ && *size > max_bulk_bytes_before_login)
        return fail("Protocol error: unauthenticated bulk length");
      command_bytes_ += static_cast<uint64_t>(*size) + argument_overhead_bytes;
      if (command_bytes_ > limits_.command_bytes && !is_too_large_) {
        is_too_large_ = true;
        spans_.clear(); // Lets `feed` drop the earlier arguments.
      }
      if (is_too_large_) {
        skip_bytes_ = static_cast<uint64_t>(*size) + 2;
        continue;
      }
      bulk_bytes_ = *size;
    }
    auto size = static_cast<size_t>(bulk_bytes_);
    if (buffered_bytes() >= size / max_announced_factor) // Saves copies. A length alone must not take memory.
      buffer_.reserve(position_ + size + 2);
    if (buffered_bytes() < size + 2)
      return outcome::incomplete;
    spans_.emplace_back(position_, size);
    position_ += size + 2;
    searched_ = position_;
    bulk_bytes_ = -1;
    --remaining_;
  }
  if (std::exchange(is_too_large_, false))
    return refuse_too_large();
  for (auto [offset, length] : spans_)
    arguments_.push_back(std::string_view{buffer_}.substr(offset, length));
  spans_.clear();
  return outcome::command;
}

// -- replies ------------------------------------------------------------------

void writer::header(char type, int64_t number) {
  char text[24] = {type};
  auto end = std::to_chars(text + 1, text + sizeof text - 2, number).ptr;
  *end++ = '\r';
  *end++ = '\n';
  put({text, end});
}

void writer::nil() {
  put(version_ >= 3 ? "_\r\n" : "$-1\r\n");
}

void writer::no_array() {
  put(version_ >= 3 ? "_\r\n" : "*-1\r\n");
}

void writer::status(std::string_view text) {
  if (text == "OK") // The reply to most writes.
    return put("+OK\r\n");
  put("+");
  put(text);
  put("\r\n");
}

void writer::error(std::string_view text) {
  put("-");
  auto begin = out_.size();
  put(text);
  // An error is one line, whatever a client's arguments put into it.
  std::replace_if(
    out_.begin() + static_cast<std::ptrdiff_t>(begin), out_.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
  put("\r\n");
}

void writer::integer(int64_t number) {
  header(':', number);
}

void writer::bulk(std::string_view bytes) {
  constexpr size_t framing_bytes = 16, short_bytes = 96;
  if (bytes.size() <= short_bytes) { // Appends once instead of three times, which matters for long arrays.
    char text[short_bytes + framing_bytes];
    text[0] = '$';
    auto* end = std::copy_n("\r\n", 2, std::to_chars(text + 1, text + 4, bytes.size()).ptr);
    return put({text, std::copy_n("\r\n", 2, std::copy(bytes.begin(), bytes.end(), end))});
  }
  if (auto needed = out_.size() + bytes.size() + framing_bytes; needed > out_.capacity() && needed <= limit_bytes_)
    out_.reserve(needed); // Otherwise the line end could make the buffer grow, which copies the value again.
  header('$', static_cast<int64_t>(bytes.size()));
  put(bytes);
  put("\r\n");
}

void writer::array(size_t size) {
  header('*', static_cast<int64_t>(size));
}

void writer::map(size_t pairs) {
  if (version_ >= 3)
    header('%', static_cast<int64_t>(pairs));
  else
    array(2 * pairs);
}

void writer::set(size_t size) {
  if (version_ >= 3)
    header('~', static_cast<int64_t>(size));
  else
    array(size);
}

void writer::verbatim(std::string_view text) {
  if (version_ < 3)
    return bulk(text);
  header('=', static_cast<int64_t>(text.size() + 4));
  put("txt:");
  put(text);
  put("\r\n");
}

void writer::boolean(bool value) {
  if (version_ >= 3)
    put(value ? "#t\r\n" : "#f\r\n");
  else
    integer(value);
}

void writer::decimal(std::string_view text) {
  if (version_ < 3)
    return bulk(text);
  put(",");
  put(text);
  put("\r\n");
}

void writer::push(size_t size) {
  header(version_ >= 3 ? '>' : '*', static_cast<int64_t>(size));
}

void writer::shaped_text(std::string_view text, schema::Reply::Shape shape) {
  using kind = schema::Reply::Shape;
  constexpr size_t format_bytes = 4;
  if (shape == kind::DECIMAL)
    return decimal(text);
  if (shape == kind::PACKED) {
    packed_reply::reader from{text};
    return packed_value(from, 0);
  }
  if (shape == kind::ENCODED)
    return error("ERR the command was performed, but its result is too large for a Redis client; request fewer rows");
  if (version_ < 3 || (shape != kind::BIG_NUMBER && shape != kind::VERBATIM))
    return bulk(text.substr(shape == kind::VERBATIM ? std::min(format_bytes, text.size()) : 0));
  if (shape == kind::VERBATIM)
    header('=', static_cast<int64_t>(text.size()));
  else
    put("(");
  put(text);
  put("\r\n");
}

void writer::elements(capnp::List<schema::Reply>::Reader all, schema::Reply::Shape shape) {
  using kind = schema::Reply::Shape;
  if (version_ < 3 || ((shape == kind::MAP || shape == kind::PAIRS) && all.size() % 2 != 0))
    shape = kind::PLAIN;
  if (shape == kind::MAP || shape == kind::NESTED_MAP)
    map(shape == kind::MAP ? all.size() / 2 : all.size());
  else if (shape == kind::SET)
    set(all.size());
  else
    array(shape == kind::PAIRS ? all.size() / 2 : all.size());
  constexpr size_t large_bytes = 1u << 20;
  auto start = out_.size(), reserve_at = start + large_bytes;
  for (unsigned i = 0; i < all.size(); ++i) {
    if (out_.size() >= reserve_at) { // A buffer that doubles would take three times the memory of a large reply.
      out_.reserve(std::min<size_t>(limit_bytes_, start + all.totalSize().wordCount * sizeof(capnp::word)));
      reserve_at = SIZE_MAX;
    }
    if (shape == kind::PAIRS && i % 2 == 0)
      array(2);
    if (shape != kind::NESTED_MAP) {
      reply(all[i]);
      continue;
    }
    auto pair = all[i].isArray() ? all[i].getArray() : capnp::List<schema::Reply>::Reader{};
    for (unsigned part = 0; part < 2; ++part) {
      if (part < pair.size())
        reply(pair[part]);
      else
        nil();
    }
  }
}

void writer::packed_value(packed_reply::reader& from, size_t depth) {
  using packed_reply::kind;
  auto found = from.next();
  if (found.what == kind::integer)
    return integer(found.integer);
  if (found.what == kind::big_number)
    return shaped_text(std::to_string(static_cast<uint64_t>(found.integer)), schema::Reply::Shape::BIG_NUMBER);
  if (found.what == kind::text)
    return bulk(found.text);
  if (found.what == kind::real)
    return decimal(packed_reply::real_text(found.real()));
  if (found.what == kind::nil || depth >= packed_reply::max_depth)
    return nil();
  auto has_pairs = version_ >= 3 && found.size % 2 == 0 && found.what == kind::pairs;
  if (found.what == kind::record || (found.what == kind::map && found.size % 2 == 0))
    map(found.what == kind::record ? found.size : found.size / 2);
  else
    array(has_pairs ? found.size / 2 : found.size);
  for (size_t i = 0; i < found.size && !full(); ++i) {
    if (found.what == kind::record)
      bulk(from.name(found, i));
    else if (has_pairs && i % 2 == 0)
      array(2);
    packed_value(from, depth + 1);
  }
}

void writer::reply(schema::Reply::Reader source) {
  switch (source.which()) {
    case schema::Reply::NIL:
      return nil();
    case schema::Reply::STATUS:
      return status(view(source.getStatus().asBytes()));
    case schema::Reply::ERROR:
      return error(view(source.getError().asBytes()));
    case schema::Reply::INTEGER:
      if (source.getShape() == schema::Reply::Shape::BIG_NUMBER)
        return shaped_text(std::to_string(static_cast<uint64_t>(source.getInteger())), source.getShape());
      return source.getShape() == schema::Reply::Shape::BOOLEAN ? boolean(source.getInteger() != 0)
                                                                : integer(source.getInteger());
    case schema::Reply::BULK:
      return shaped_text(view(source.getBulk()), source.getShape());
    case schema::Reply::NO_ARRAY:
      return no_array();
    case schema::Reply::ARRAY:
      if (source.getShape() == schema::Reply::Shape::REFUSAL && source.getArray().size() > 0 && source.getArray()[0].isBulk())
        return error("REFUSED " + std::string{view(source.getArray()[0].getBulk())});
      return elements(source.getArray(), source.getShape());
  }
  nil(); // A reply type from a newer version of Synod.
}

} // namespace synod::resp
