# Sets a key to "old" at one node, and then to "new" at another one, whether or not the first command has timed out.
# Usage: ruby impatient_client.rb FIRST_HOST SECOND_HOST KEY     Starts after a line of input.
require "redis"

$stdout.sync = true
first_host, second_host, key = ARGV
# A timeout of 1 s is the default from version 5 on. Without a retry, the newer write follows the timeout at once.
first = Redis.new(host: first_host, port: 7201, timeout: 1, reconnect_attempts: 0)
second = Redis.new(host: second_host, port: 7201, timeout: 30)
[first, second].each(&:ping)
puts "connected"
$stdin.gets
begin
  first.set(key, "old")
rescue Redis::BaseConnectionError
  first.close
end
second.set(key, "new")
puts "written"
