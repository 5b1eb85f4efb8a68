-- The work limit stops this script at step 6600, on every host. Another number needs a new version of the state machine.
for i = 1, 1e9 do
  redis.call('set', 'steps', i)
  cjson.decode(cjson.encode({i ^ 0.3, tostring({}), bit.tohex(i)}))
end
