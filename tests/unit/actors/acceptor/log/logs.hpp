// Helpers for tests of the acceptor's log.
#pragma once

#include "harness.hpp"

#include "synod/actors/acceptor/log/write_ahead_log.hpp"

namespace synod::test {

/// Returns a pvalue whose slot and time are `number`.
inline block_ptr numbered(int64_t number) {
  return value_of({1, 0, 1}, static_cast<slot_number>(number), number).content();
}

inline int64_t number_of(const block_ptr& pvalue) {
  return message<schema::Pvalue>{pvalue}->getValue().getTime();
}

inline std::vector<int64_t> numbers(int64_t first, int64_t last) {
  std::vector<int64_t> all;
  for (; first <= last; ++first)
    all.push_back(first);
  return all;
}

/// Opens a log and keeps the numbers of the pvalues in it.
struct opened_log {
  opened_log(disk& files, const log_segments::options& options) {
    auto opened = write_ahead_log::open(files, options, [this](record_kind kind, const block_ptr& content, const auto& where) {
      if (kind == record_kind::pvalue) {
        found.push_back(number_of(content));
        positions.push_back(where);
      }
    });
    if (opened)
      log = std::move(*opened);
    else
      failure = opened.error();
  }

  std::unique_ptr<write_ahead_log> log; ///< null if opening failed
  caf::error failure;
  std::vector<int64_t> found;
  std::vector<record_position> positions;
};

} // namespace synod::test
