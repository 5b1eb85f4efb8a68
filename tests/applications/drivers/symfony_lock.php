<?php
// The Lock component of Symfony: exclusive and shared holders.
require 'common.php';
require 'Symfony/Component/Lock/autoload.php';
use Symfony\Component\Lock\{LockFactory, Store\RedisStore};

function open_lock($port) {
  $redis = new Redis();
  $redis->connect(HOST, $port);
  $redis->auth(PASSWORD);
  return (new LockFactory(new RedisStore($redis)))->createLock('door', ttl: 600, autoRelease: false);
}

[$one, $other] = array_map('open_lock', [PRODUCER, CONSUMERS[0]]);
check($one->acquire(), 'a new lock is free');
check(!$other->acquire() && !$other->acquireRead(), 'a writer excludes all others');
$one->refresh();
$one->release();
check($one->acquireRead() && $other->acquireRead(), 'readers share the lock');
check(!$other->acquire(), 'a reader excludes writers');
