# Shared by the Ruby drivers: the URLs of the nodes, and checks.
PRODUCER = "redis://:#{ENV.fetch("PASSWORD")}@127.0.0.1:#{ENV.fetch("PRODUCER_PORT")}/0"
CONSUMERS = ENV.fetch("CONSUMER_PORTS").split(",").map { |port| "redis://:#{ENV.fetch("PASSWORD")}@127.0.0.1:#{port}/0" }

def check(condition, claim) = condition || raise("expected: #{claim}")

def check_equal(found, expected) = check(found == expected, "#{expected.inspect}, found: #{found.inspect}")

def wait_until(what)
  deadline = Time.now + 60
  until yield
    check(Time.now < deadline, "#{what}, within 60 s")
    sleep 0.05
  end
end
