#include "synod/actors/replica/reads/parallel_queries.hpp"

#include "synod/actors/replica/reads/query_sink.hpp"
#include "synod/actors/role/machine/aligned_arguments.hpp"
#include "synod/messages/reserved_commands.hpp"

#include <algorithm>

namespace synod {

namespace {

/// Gives a query the time of its arrival, or that of its commit if that is later. The commit lacks the slots since then, so with
/// the present time, a lease that was renewed meanwhile would seem expired.
void go_back(machine_context& at, std::chrono::milliseconds waited, int64_t commit_time) {
  auto time = std::max(at.now + at.idle_ms - waited.count(), commit_time);
  at.now = std::min(at.now, time);
  at.idle_ms = time - at.now;
}

} // namespace

/// One operation of a query, with its result.
struct parallel_queries::call final : machine_attempt {
  call(const pending_read& read, const runner& owner) : content{read.content}, index{read.first}, running{owner} {
    operation_reader all{content->getOperations()};
    for (unsigned i = 0; i <= index; ++i)
      all.next(requested);
  }

  std::chrono::steady_clock::time_point now() const override { return running.now(); }
  bool decides_to_stop(limit) override { return is_unwanted; }

  message<schema::Query> content;
  unsigned index;
  const runner& running;
  std::atomic<bool> is_unwanted = false;
  operation requested;
  builder<schema::Reply> result;
  reply_budget budget{reply_limit_bytes};

  // The reader stays null if the result is known without it, as for an error. The rest are the arguments of its `query`.
  std::unique_ptr<state_machine> reader;
  arguments command;
  reply into;
  machine_context at;
};

void parallel_queries::add_thread(const std::function<std::unique_ptr<worker>(std::function<void()>)>& make_worker,
                                  machine_tasks::failure_handler on_failure) {
  auto& added = threads_.emplace_back();
  auto on_entered = [this, &added] {
    if (!added.tasks.is_in_blocking_call()) // The query was abandoned.
      return;
    added.tasks.on_entered();
    added.tasks.resume();
    finish_if_done(added);
  };
  added.tasks.use_worker(make_worker(on_entered), std::move(on_failure));
}

void parallel_queries::add(pending_read read, time_point now) {
  mark_rare<"replica: parks a slow query">();
  job added{read.from, *read.stream, now, parts_.performed.slot_out()};
  added.opened = std::make_shared<call>(read, parts_.running);
  if (reserved::includes(added.opened->requested.texts())) // Its position or its check of a token must fit the data.
    added.slot_out.reset();
  parts_.rounds.park(std::move(read));
  // The job of a dropped read may still exist. Its end lets the stream continue.
  auto earlier = find(added.from, added.stream);
  if (earlier == jobs_.end())
    jobs_.push_back(std::move(added));
  else if (!earlier->used_thread)
    *earlier = std::move(added);
}

bool parallel_queries::has(const client& from) const {
  return std::ranges::contains(jobs_, from, &job::from);
}

parallel_queries::job_list::iterator parallel_queries::find(const client& from, uint32_t stream) {
  return std::ranges::find_if(jobs_, [&](auto& one) { return one.from == from && one.stream == stream; });
}

/// Returns `end()` if no job can start. Drops the jobs whose clients no longer wait.
parallel_queries::job_list::iterator parallel_queries::next_to_open() {
  jobs_.remove_if([this](auto& next) { return !next.used_thread && !parts_.rounds.parked(next.from, next.stream); });
  return std::ranges::find_if(jobs_,
                              [this](auto& next) { return !next.used_thread && parts_.outbox.can_answer_queries(next.from); });
}

/// Returns the read that waits for the job's result, or null.
pending_read* parallel_queries::awaiting(const job& running) const {
  auto* read = parts_.rounds.parked(running.from, running.stream);
  auto& own = *running.opened;
  return read && read->content.content() == own.content.content() && read->first == own.index ? read : nullptr;
}

void parallel_queries::stop_unwanted() {
  for (auto& one : jobs_)
    if (one.used_thread && !awaiting(one))
      one.opened->is_unwanted = true;
}

void parallel_queries::close(const client& from, uint32_t stream, time_point now) {
  if (auto found = find(from, stream); found != jobs_.end() && now - found->since >= closed_stream_time) {
    found->is_closed = true;
    found->opened->is_unwanted = true;
  }
}

slot_number parallel_queries::needed_slot_out() {
  auto& next = *next_to_open();
  if (!awaiting(next)) // The parked read was dropped, and the next one of its stream may need a later state.
    next.slot_out.reset();
  return next.slot_out.value_or(parts_.performed.slot_out());
}

bool parallel_queries::is_due(bool must_be_alone) {
  stop_unwanted();
  auto in_use = static_cast<size_t>(std::ranges::count(threads_, true, &thread::is_in_use));
  return !jobs_.empty() && in_use < (must_be_alone ? 1 : threads_.size()) && next_to_open() != jobs_.end();
}

void parallel_queries::open_next(const stored_commit& latest, time_point now) {
  auto& next = *next_to_open();
  next.used_thread = &*std::ranges::find(threads_, false, &thread::is_in_use);
  next.used_thread->is_in_use = true;
  next.opened = std::make_shared<call>(*parts_.rounds.parked(next.from, next.stream), parts_.running);
  next.opened->is_unwanted = next.is_closed;
  auto waited = std::chrono::floor<std::chrono::milliseconds>(now - next.since);
  parts_.running.start_queries(
    [&performed = parts_.performed, own = next.opened, waited, end = latest.slot_out, time = latest.log_time] {
      auto open = [&](arguments command, reply into, const machine_context& at) {
        own->reader = performed.state().machine.traits().storage->open_reader(waited);
        std::tie(own->command, own->into, own->at) = std::tie(command, into, at);
        own->at.attempt = own.get();
        own->at.takes_packed = own->content->getOperations().getTakesPacked();
        if (end < performed.slot_out())
          go_back(own->at, waited, time);
      };
      own->result->setNil();
      performed.answer_with(own->requested, reply{*own->result, own->budget}, open);
    });
}

void parallel_queries::launch_opened() {
  auto next = std::ranges::find_if(jobs_, [](auto& one) { return one.used_thread && !one.is_launched; });
  if (next == jobs_.end())
    return;
  next->is_launched = true;
  auto& used = *next->used_thread;
  if (next->opened->reader)
    used.tasks.start(machine_tasks::kind::query, [this, &used, own = next->opened] { run(used, *own); });
  finish_if_done(used);
}

/// Runs as the task of a thread.
void parallel_queries::run(thread& used, call& opened) const {
  auto traits = opened.reader->traits();
  auto query = [&] {
    opened.reader->query(aligned_arguments{opened.command, traits.needs_aligned_arguments}, opened.into, opened.at);
  };
  auto taken = opened.into.taken();
  try {
    used.tasks.call(query, traits.storage);
    opened.into.mark_error(error_kind::FAILED);
  } catch (...) {
    parts_.performed.handle_query_exception(opened.command, opened.into, taken);
  }
  used.tasks.call([&] { opened.reader.reset(); }, nullptr);
}

void parallel_queries::finish_if_done(thread& used) {
  if (used.tasks.paused() != machine_tasks::kind::none)
    return;
  auto done = std::ranges::find(jobs_, &used, &job::used_thread);
  auto is_wanted = !done->opened->is_unwanted || done->is_closed; // The gateway holds a read until it has a reply.
  if (auto* read = awaiting(*done); read && is_wanted && !parts_.comparison.is_quarantined())
    answer(*read, *done->opened);
  parts_.rounds.unpark(done->from, done->stream);
  used.is_in_use = false;
  jobs_.erase(done);
  on_finished();
}

void parallel_queries::answer(pending_read& read, call& done) {
  query_sink sink{parts_.outbox, read};
  reply_packer<query_format> one{{read.content->getNumber()}, read.first++, 1, sink};
  if (done.is_stopped())
    one.next().error("ERR the query was stopped, because the client has closed its side of the connection", error_kind::FAILED);
  else if (done.budget.exceeded())
    one.next().error(query_format::too_large, query_format::too_large_kind);
  else
    one.next().copy(done.result->asReader());
  one.finish();
  ++answered_;
}

void parallel_queries::abandon() {
  for (auto& used : threads_) {
    mark_rare<"replica: abandons a parallel query">(used.is_in_use);
    used.tasks.abandon();
    used.is_in_use = false;
  }
  for (auto& dropped : std::exchange(jobs_, {}))
    parts_.rounds.unpark(dropped.from, dropped.stream);
}

void parallel_queries::describe(status_entries& to) const {
  if (!threads_.empty())
    to.counter("parallel queries", answered_, "Slow queries that were answered in a thread of their own")
      .gauge("slow queries", jobs_.size(), "Slow queries that run in such a thread, or wait for one");
}

} // namespace synod
