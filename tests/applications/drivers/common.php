<?php
// Shared by the PHP drivers: the ports of the nodes, and checks. A warning fails the driver.
const HOST = '127.0.0.1';
const BULK = 10000, HISTORY = 100000; // jobs in a bulk call, and in a call that cleans up
define('PASSWORD', getenv('PASSWORD'));
define('PRODUCER', (int) getenv('PRODUCER_PORT'));
define('CONSUMERS', array_map('intval', explode(',', getenv('CONSUMER_PORTS'))));

error_reporting(E_ALL & ~E_DEPRECATED);
set_error_handler(function ($level, $text) {
  if (error_reporting() & $level) throw new ErrorException($text);
});

function check($condition, $claim) {
  if (!$condition) throw new Exception("expected: $claim");
}

function check_same_elements($found, $expected) {
  sort($found, SORT_STRING);
  sort($expected, SORT_STRING);
  check($found === $expected, json_encode($expected) . ', found: ' . json_encode($found));
}
