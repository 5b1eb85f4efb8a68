# Action Cable: 200 broadcasts reach the subscribers of two other servers in order.
require "logger"
require "active_support/all"
require "action_cable"
require "action_cable/subscription_adapter/redis"
require_relative "common"

def adapter(url)
  config = ActionCable::Server::Configuration.new
  config.cable = { adapter: "redis", url: url }.with_indifferent_access
  config.logger = Logger.new($stderr)
  server = ActionCable::Server::Base.new(config: config)
  # The server's pool of threads would hide the order of arrival.
  server.event_loop.define_singleton_method(:post) { |task = nil, &block| (task || block).call }
  server.pubsub
end

inboxes = CONSUMERS.map do |url|
  inbox, subscribed = [], false
  adapter(url).subscribe("room", ->(message) { inbox << message.to_i }, -> { subscribed = true })
  wait_until("the subscription is confirmed") { subscribed }
  inbox
end
sender = adapter(PRODUCER)
200.times { |n| sender.broadcast("room", n.to_s) }
inboxes.each do |inbox|
  wait_until("200 messages arrive") { inbox.size >= 200 }
  check_equal(inbox, (0...200).to_a)
end
