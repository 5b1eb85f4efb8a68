// Reads sizes and durations, for the cluster file, command lines and commands.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string_view>

namespace synod {

/// Returns the bytes of a text such as "4096", "4 GiB" or "1.5gb", rounded down, or `nullopt` if the text is no size.
/// Units ignore case. "k", "m", "g" and "t" are powers of 1000; with "b", "i" or "ib" they are powers of 1024.
/// Replicated commands call this function, so another result for any text needs a new version of their state machine.
std::optional<int64_t> parse_size(std::string_view text);

/// Returns the value of a text such as "250ms", "0.5 s" or "5m", or `nullopt` if the text is no whole number of milliseconds.
/// Units ignore case. Only 0 needs no unit.
std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

/// Describe the valid texts, for errors.
constexpr std::string_view size_examples = R"(a size like "64KiB", "1.5GiB" or a number of bytes)";
constexpr std::string_view duration_examples =
  R"(a duration of whole milliseconds with one unit, like "250ms", "0.5s", "2min" or "1h")";

} // namespace synod
