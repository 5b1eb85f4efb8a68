# Sidekiq: 200 jobs on two processes; a scheduled job, a retry, the dead set, and the statistics of the dashboard.
require "sidekiq"
require "sidekiq/api"
require_relative "common"

connection = { url: ENV.fetch("WORKER_URL", PRODUCER) }
Sidekiq.configure_client { |config| config.redis = connection }
Sidekiq.configure_server do |config|
  config.redis = connection
  (Sidekiq::VERSION < "7" ? config.options : config)[:poll_interval_average] = 0.2
end
Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

def runs = File.exist?("runs") ? File.read("runs").split : []

class Job
  include Sidekiq::Worker
  sidekiq_options retry: 2
  sidekiq_retry_in { 1 }

  def perform(name, not_before = 0)
    File.write("runs", "#{Time.now.to_f < not_before ? "early" : name}\n", mode: "a")
    raise "this attempt fails on purpose" if name == "dead" || (name == "flaky" && runs.count(name) < 2)
  end
end

unless Sidekiq.server?
  CONSUMERS.each { |url| spawn({ "WORKER_URL" => url }, "sidekiq", "--require", __FILE__, "--concurrency", "3") }
  wait_until("two processes are registered") { Sidekiq::ProcessSet.new.size == 2 }
  due = Time.now.to_f + 1
  Job.perform_at(due, "delayed", due)
  Job.perform_async("flaky")
  dead = Job.set(retry: 0).perform_async("dead")
  200.times { |n| Job.perform_async(n) }

  expected = (0...200).map(&:to_s) + %w[delayed flaky flaky dead]
  wait_until("the statistics count all runs") { Sidekiq::Stats.new.processed >= expected.size }
  check_equal(runs.sort, expected.sort)
  check(Sidekiq::DeadSet.new.find_job(dead), "a job without retries is in the dead set")
  check_equal(Sidekiq::Queue.new.size, 0)
end
