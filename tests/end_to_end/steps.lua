-- A work limit of 150000000 allows 6443 steps on every host. Another number needs a new version of the state machine.
-- This one is that of version 3. tests/soak/upgrade expects it of the latest release too.
for i = 1, ARGV[1] do
  redis.call('set', 'steps', i)
  cjson.decode(cjson.encode({i ^ 0.3, tostring({}), bit.tohex(i)}))
end
