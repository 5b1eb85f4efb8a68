#include "synod/actors/replica/runner/turn.hpp"

namespace synod {

void turn::begin(std::optional<slot_number> next_batch) {
  batch_work_ = read_work_ = 0;
  had_long_background_task_ = false;
  if (next_batch && is_backlog(*next_batch))
    end_reads();
}

std::optional<std::chrono::nanoseconds> turn::on_timer(bool is_timed) {
  constexpr uint64_t max_excess = 1'000'000'000; // A user's state machine may count too much.
  has_yielded_ = false;
  auto excess = batch_work_ + read_work_;
  batch_work_ = std::min(batch_work_, max_work);
  read_work_ = std::min(read_work_, max_work);
  excess -= batch_work_ + read_work_;
  if (excess < (is_timed ? 1 : 8) * machine_work::work_per_turn)
    return std::nullopt;
  mark_rare<"replica: pauses after a long command">();
  return std::chrono::nanoseconds{std::min(excess, max_excess) / 16};
}

void turn::on_batch_finished(bool took_several_turns) {
  had_long_query_ = false;
  if (took_several_turns)
    end_batches();
}

void turn::on_query_resumed() {
  had_long_query_ = is_in_long_query_ = true;
  end_reads();
}

void turn::on_background_task_resumed() {
  had_long_background_task_ = true;
  if (had_long_query_)
    end_reads();
}

void turn::on_queries_finished(slot_number received_below) {
  if (std::exchange(is_in_long_query_, false) && received_below != 0)
    backlog_end_ = received_below;
}

} // namespace synod
