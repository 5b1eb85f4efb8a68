// The replicated state: jobs that wait for their time.
#pragma once

#include <synod/synod.hpp>

#include <map>

namespace jobs {

/// Adds a job, and returns its id.
struct schedule {
  std::string name;
  std::chrono::milliseconds delay;
};
/// Returns due jobs that the scheduler with this fencing token has not claimed before.
struct claim_due {
  int64_t token;
};
struct finish {
  int64_t id;
  int64_t token;
};
/// Returns a `summary`.
struct summarize {};

struct job {
  int64_t id = 0;
  std::string name;
  std::chrono::sys_time<std::chrono::milliseconds> due;
  int64_t token = 0; ///< of the scheduler that has claimed the job last
};

struct summary {
  int64_t changes = 0;
  int64_t waiting = 0;
};

/// The notification for each change.
struct changed {
  int64_t number = 0; ///< from 1, without gaps
  std::string event;  ///< "scheduled", "claimed" or "finished"
  job subject;
};

struct job_table {
  static constexpr size_t max_jobs = 10'000;
  static constexpr size_t max_claimed = 100; ///< by one command
  static constexpr size_t max_name_bytes = 64;

  std::map<int64_t, job> waiting;
  int64_t changes = 0;

  int64_t apply(const schedule& wanted, synod::step& step) {
    if (wanted.name.empty() || wanted.name.size() > max_name_bytes || wanted.name.find_first_of(" \r\n") != std::string::npos)
      throw synod::command_error{"a job's name is one word of at most 64 bytes"};
    if (wanted.delay.count() < 0 || wanted.delay > std::chrono::years{1} || waiting.size() >= max_jobs)
      throw synod::command_error{"the delay is not between 0 and a year, or too many jobs are waiting"};
    auto id = changes + 1;
    report("scheduled", waiting[id] = {id, wanted.name, step.now + wanted.delay}, step);
    return id;
  }

  std::vector<job> apply(const claim_due& claim, synod::step& step) {
    std::vector<job> claimed;
    for (auto& [id, candidate] : waiting)
      if (candidate.due <= step.now && candidate.token != claim.token && claimed.size() < max_claimed) {
        candidate.token = claim.token;
        report("claimed", claimed.emplace_back(candidate), step);
      }
    return claimed;
  }

  void apply(const finish& done, synod::step& step) {
    if (auto found = waiting.extract(done.id)) {
      found.mapped().token = done.token;
      report("finished", found.mapped(), step);
    }
  }

  summary query(const summarize&) const { return {changes, static_cast<int64_t>(waiting.size())}; }

  void report(const char* event, const job& subject, synod::step& step) { step.emit(changed{++changes, event, subject}); }
};

inline const auto machine = synod::machine<job_table>("jobs")
                              .command<schedule>("schedule")
                              .command<claim_due>("claim")
                              .command<finish>("finish")
                              .command<summarize>("summarize")
                              .notification<changed>()
                              .keep_notifications(16 << 20);

} // namespace jobs
