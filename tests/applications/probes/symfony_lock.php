<?php
require getcwd() . '/connect.php';
require 'Symfony/Component/Lock/autoload.php';
use Symfony\Component\Lock\{LockFactory, Store\RedisStore};

function pass_through($word) {
  $redis = connect_to_synod();
  $lock = (new LockFactory(new RedisStore($redis)))->createLock('symfony', ttl: 5);
  return $lock->acquire() && $redis->set('php', $word) && $redis->get('php') === $word;
}

while ($word = trim(fgets(STDIN))) {
  for (;; usleep(100000)) {
    try {
      if (pass_through($word)) break;
    } catch (Exception $error) {
      error_log($error);
    }
  }
  echo "$word\n";
}
