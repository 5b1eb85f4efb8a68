# A Sidekiq process with a producer in another thread. ../events.py describes what they record.
require "sidekiq/cli"
require File.expand_path("sidekiq_options.rb")

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"

def record(kind, id) = File.write("events", "Sidekiq #{kind} #{id} #{Process.clock_gettime(Process::CLOCK_MONOTONIC)}\n", mode: "a")

class Job
  include Sidekiq::Worker

  def perform(id) = record("ran", id)
end

def produce
  0.step do |number|
    break if File.exist?("stop")
    id = "#{ENV.fetch("CLIENT_HOST")}-#{number}"
    Job.perform_async(id)
    record("acknowledged", id)
  rescue StandardError => error
    warn "Sidekiq: #{error.message}"
  ensure
    sleep 0.1
  end
end

Sidekiq.configure_server { |config| config.on(:startup) { Thread.new { produce } } }
Sidekiq.logger.level = Logger::WARN
Sidekiq::CLI.instance.parse(["--require", File.expand_path("sidekiq_options.rb"), "--concurrency", "2"])
Sidekiq::CLI.instance.run
