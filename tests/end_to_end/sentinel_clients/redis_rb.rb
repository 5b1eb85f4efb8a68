# Increments a key through Sentinel, and prints each result. The argument has the settings from sentinel_test.py.
require "json"
require "redis"

settings = JSON.parse(ARGV[0])
login = { username: settings["user"], password: settings["password"] }.compact
tls = settings["certificate"] ? { ssl: true, ssl_params: { ca_file: settings["certificate"] } } : {}
sentinels = settings["sentinels"].map { |host, port| { host: host, port: port, **(settings["has_sentinel_port"] ? {} : login) } }
client = Redis.new(host: "mymaster", sentinels: sentinels, role: :master, timeout: 0.5, **login, **tls)

$stdout.sync = true
loop do
  begin
    puts client.incr("redis-rb")
  rescue Redis::BaseError, SystemCallError, OpenSSL::SSL::SSLError
    # The next command asks the sentinels again if the connection was lost.
  end
  sleep 0.01
end
