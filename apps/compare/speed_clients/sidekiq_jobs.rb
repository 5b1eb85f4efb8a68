# Each job enqueues its successor, so one job costs an enqueue and a fetch.
require "sidekiq/cli"

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

class Job
  include Sidekiq::Worker
  COMPLETED = Queue.new # counts in a thread-safe way

  def perform
    Job.perform_async
    COMPLETED << true
  end
end

def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

def print_rate
  Integer(ENV.fetch("CONCURRENCY")).times { Job.perform_async }
  sleep 1
  before, start = Job::COMPLETED.size, now
  sleep Float(ENV.fetch("DURATION"))
  puts (Job::COMPLETED.size - before) / (now - start)
  $stdout.flush
end

Sidekiq.logger.level = Logger::WARN
Sidekiq.configure_server do |config|
  config.redis = { url: "redis://127.0.0.1:#{ENV.fetch("PORT")}/0" }
  config.on(:startup) { Thread.new { print_rate }.abort_on_exception = true }
end
$LOADED_FEATURES << File.expand_path(__FILE__) # Sidekiq requires a file with the jobs, and must not run this one again.
Sidekiq::CLI.instance.parse(["--require", File.expand_path(__FILE__), "--concurrency", ENV.fetch("CONCURRENCY"), "--environment", "production"])
Sidekiq::CLI.instance.run
