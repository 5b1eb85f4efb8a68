# The cache store of Rails: values, counters, expiry, and deletion by pattern.
require "logger"
require "active_support/all"
require_relative "common"

one, other = [PRODUCER, CONSUMERS[0]].map do |url|
  # By default, the store treats an error as a miss.
  ActiveSupport::Cache.lookup_store(:redis_cache_store, url: url, timeout: 10, error_handler: ->(exception:, **) { raise exception })
end

values = (0...200).to_h { |n| ["key#{n}", { n: n }] }
one.write_multi(values)
check_equal(other.read_multi(*values.keys), values)
check_equal(other.fetch("key1") { :missing }, { n: 1 })
check(!other.write("key0", 1, unless_exist: true), "a conditional write keeps an existing value")
check_equal(one.increment("counter", 2, expires_in: 600), 2)
check_equal(other.decrement("counter"), 1)

one.write("brief", 1, expires_in: 0.3, raw: true) # A raw value has no deadline of its own, so the server must expire it.
wait_until("a value expires") { other.read("brief", raw: true).nil? }
other.delete_matched("key*")
check_equal(one.read_multi(*values.keys), {})
