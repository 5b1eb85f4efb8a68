# Sidekiq with large queues: push_bulk, clearing a queue and a schedule, and trimming the dead set.
require "sidekiq"
require "sidekiq/api"
require_relative "common"

BULK = 10_000
HISTORY = 100_000
Sidekiq.configure_client { |config| config.redis = { url: PRODUCER } }
Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

def fill(jobs, options = {})
  (HISTORY / BULK).times { Sidekiq::Client.push_bulk({ "class" => "Job", "args" => Array.new(BULK) { |n| [n] }, **options }) }
  check_equal(jobs.size, HISTORY)
end

queue, scheduled, dead = Sidekiq::Queue.new, Sidekiq::ScheduledSet.new, Sidekiq::DeadSet.new
fill(queue)
fill(scheduled, "at" => Time.now.to_f - 60)
Sidekiq.redis { |redis| redis.call("COPY", "schedule", "dead") }
dead.kill(Sidekiq.dump_json("class" => "Job"), notify_failure: false)
check(dead.size.between?(9_999, 10_000), "the dead set is trimmed to its limit")
[queue, scheduled, dead].each do |jobs|
  jobs.clear
  check_equal(jobs.size, 0)
end
