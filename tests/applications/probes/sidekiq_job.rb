OUTPUT, $stdout = $stdout, $stderr # Sidekiq logs to standard output.
require "logger"
require "timeout"
require "active_support/all"
require "sidekiq/cli"
require File.expand_path("sidekiq_options.rb")

Redis.silence_deprecations = true if Sidekiq::VERSION < "7"
CACHE = ActiveSupport::Cache.lookup_store(:redis_cache_store, **SYNOD)
RESULTS = Queue.new

class Echo
  include Sidekiq::Worker

  def perform(word) = RESULTS << word
end

def pass_through(word)
  CACHE.write("rails", word)
  Echo.perform_async(CACHE.read("rails"))
  Timeout.timeout(10) { nil until RESULTS.pop == word }
  word
rescue StandardError => error
  warn error.full_message
  sleep 0.1
  retry
end

OUTPUT.sync = true
Sidekiq.configure_server { |config| config.on(:startup) { Thread.new { $stdin.each_line { |line| OUTPUT.puts pass_through(line.chomp) } } } }
Sidekiq::CLI.instance.parse(["--require", File.expand_path("sidekiq_options.rb"), "--concurrency", "1"])
Sidekiq::CLI.instance.run
