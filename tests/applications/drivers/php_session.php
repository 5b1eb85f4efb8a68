<?php
// The session handler of phpredis, with locking: four processes increment one value of a session.
require 'common.php';

function open_session($port) {
  ini_set('session.save_handler', 'redis');
  ini_set('session.save_path', 'tcp://' . HOST . ":$port?auth=" . PASSWORD);
  ini_set('session.use_cookies', 0);
  ini_set('redis.session.locking_enabled', 1);
  ini_set('redis.session.lock_retries', -1);
  ini_set('redis.session.lock_expire', 60);
  session_id('visitor');
  session_start();
}

function visit($port) {
  open_session($port);
  $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
  session_write_close();
}

if ($argc > 1) {
  for ($i = 0; $i < 25; ++$i) visit($argv[1]);
  exit;
}
visit(PRODUCER);
$children = array_map(fn ($port) => proc_open([PHP_BINARY, __FILE__, $port], [], $pipes), [...CONSUMERS, ...CONSUMERS]);
foreach ($children as $child) check(proc_close($child) === 0, 'each process succeeds');
open_session(PRODUCER);
check($_SESSION['visits'] === 101, "101 visits, found: {$_SESSION['visits']}");
session_destroy();
