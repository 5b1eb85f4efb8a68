# A Sidekiq process with a producer in another thread. ../events.py describes what they record.
require "sidekiq/cli"
require "sidekiq/api"
require File.expand_path("sidekiq_options.rb")

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

HOST = ENV.fetch("CLIENT_HOST")

def record(kind, id) = File.write("events", "Sidekiq #{kind} #{id} #{HOST} #{Process.clock_gettime(Process::CLOCK_MONOTONIC)}\n", mode: "a")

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

Sidekiq.configure_server { |config| config.on(:startup) { Thread.new { produce } } }
Sidekiq.logger.level = Logger::WARN
Sidekiq::CLI.instance.parse(["--require", File.expand_path("sidekiq_options.rb"), "--concurrency", "5"])
Sidekiq::CLI.instance.run
