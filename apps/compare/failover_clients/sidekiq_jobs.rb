# A Sidekiq process with a producer and a counter of redis-rb in further threads. ../events.py describes what they record.
require "sidekiq/cli"
require "sidekiq/api"
require File.expand_path("sidekiq_options.rb")

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

HOST = ENV.fetch("CLIENT_HOST")

def record(kind, id, workload = "Sidekiq") = File.write("events", "#{workload} #{kind} #{id} #{HOST} #{Process.clock_gettime(Process::CLOCK_MONOTONIC)}\n", mode: "a")

class Job
  include Sidekiq::Worker

  def perform(id)
    record("ran", id)
    sleep ENV.fetch("JOB_MS", 100).to_i / 1000.0
  end
end

def produce
  Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond).step do |number| # The numbers stay unique after a restart.
    break if File.exist?("stop")
    id = "#{HOST}-#{number}"
    Job.perform_async(id)
    record("acknowledged", id)
    sleep 0.1 if Sidekiq::Queue.new.size >= ENV.fetch("BACKLOG").to_i
  rescue StandardError => error
    Sidekiq.logger.warn(error.message)
    sleep 0.1
  end
end

# Each write returns the previous value.
def count_upwards(client = Redis.new(**SYNOD), key = "redis-rb:#{HOST}", acknowledged = 0)
  Process.clock_gettime(Process::CLOCK_MONOTONIC, :millisecond).step do |number|
    break if File.exist?("stop")
    sleep 0.1
    record("undone", "#{HOST}-#{acknowledged}", "redis-rb") if client.getset(key, number).to_i < acknowledged
    record("acknowledged", "#{HOST}-#{acknowledged = number}", "redis-rb")
  rescue StandardError => error
    Sidekiq.logger.warn(error.message)
  end
end

Sidekiq.configure_server { |config| config.on(:startup) { %i[produce count_upwards].each { |name| Thread.new { send(name) } } } }
Sidekiq.logger.level = Logger::WARN
Sidekiq::CLI.instance.parse(["--require", File.expand_path("sidekiq_options.rb"), "--concurrency", "5"])
Sidekiq::CLI.instance.run
