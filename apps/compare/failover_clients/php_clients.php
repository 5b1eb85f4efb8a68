<?php
// A counter of phpredis, and a client of Symfony's locks. ../events.py describes what they record.
require getcwd() . '/connect.php';
require 'Symfony/Component/Lock/autoload.php';
use Symfony\Component\Lock\{LockFactory, Store\RedisStore};

function now() { return hrtime(true) / 1e9; }

function record($workload, $kind, $id, ...$times) {
  $host = getenv('CLIENT_HOST');
  file_put_contents('events', implode(' ', [$workload, $kind, "$host-$id", $host, now(), ...$times]) . "\n", FILE_APPEND);
}

$key = 'phpredis:' . getenv('CLIENT_HOST');
for ($number = 1, $acknowledged = 0; !file_exists('stop'); ++$number, usleep(100000)) {
  try {
    $redis ??= connect_to_synod();
    $redis->clearLastError();
    $previous = (int) $redis->getSet($key, $number);
    if ($redis->getLastError()) throw new RedisException($redis->getLastError());
    if ($previous < $acknowledged) record('phpredis', 'undone', $acknowledged);
    record('phpredis', 'acknowledged', $acknowledged = $number);
    [$name, $request_time] = [random_int(0, 29), now()];
    $lock = (new LockFactory(new RedisStore($redis)))->createLock("symfony:$name", (float) getenv('LOCK_SECONDS'), false);
    if ($lock->acquire()) record('Symfony', 'acquired', $name, $request_time);
    record('Symfony', 'acknowledged', $number);
  } catch (Exception $error) {
    error_log(date('c ') . $error->getMessage());
    $redis = null;
  }
}
