<?php
// Symfony Messenger with a long stream: trimming and removing it. The transport has no bulk call.
require 'common.php';
require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;

function fill($redis) {
  foreach (range(1, HISTORY / BULK) as $part) $redis->eval("for i = 1, ARGV[1] do redis.call('xadd', 'messages', '*', 'message', i) end", [BULK]);
  check($redis->xLen('messages') >= HISTORY, 'the stream is long');
}

$redis = new Redis();
$redis->connect(HOST, PRODUCER);
$redis->auth(PASSWORD);
$transport = Connection::fromDsn('redis://' . PASSWORD . '@' . HOST . ':' . PRODUCER . '/messages', ['delete_after_ack' => true, 'stream_max_entries' => 1000]);

fill($redis);
foreach (range(1, 20) as $n) $transport->add("message$n", []); // Redis trims in steps.
check($redis->xLen('messages') < 1200, 'adding trims the stream');
fill($redis);
$transport->cleanup();
check($redis->dbSize() === 0, 'the stream is removed');
