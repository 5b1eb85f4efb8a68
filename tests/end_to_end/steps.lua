-- A work limit of 150000000 allows 6443 steps on every host. Another number needs a new version of the state machine.
-- This one is that of version 3. Version 2 allows 6604 steps, which tests/soak/upgrade checks before its raise.
for i = 1, ARGV[1] do
  redis.call('set', 'steps', i)
  cjson.decode(cjson.encode({i ^ 0.3, tostring({}), bit.tohex(i)}))
end
