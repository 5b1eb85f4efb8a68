<?php
// Symfony Messenger, which uses a stream with a consumer group: 200 messages on two consumers; a delayed message.
require 'common.php';
require 'Symfony/Component/Messenger/Bridge/Redis/autoload.php';
use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;

function open_transport($port, $name) {
  return Connection::fromDsn('redis://' . PASSWORD . '@' . HOST . ":$port/messages/group/$name", ['delete_after_ack' => true, 'claim_interval' => 1]);
}

$producer = open_transport(PRODUCER, 'producer');
$consumers = array_map('open_transport', CONSUMERS, ['one', 'other']);
$start = microtime(true);
$bodies = array_map(fn ($n) => "message$n", range(1, 200));
$producer->add('delayed', [], 1000);
foreach ($bodies as $body) $producer->add($body, []);

$received = [];
for ($turn = 0; count($received) < 201; ++$turn) {
  $consumer = $consumers[$turn % 2];
  $message = $consumer->get();
  if (!$message) {
    usleep(20000); // The transport can only poll.
    continue;
  }
  $received[] = $body = json_decode($message['data']['message'], true)['body'];
  check($body !== 'delayed' || microtime(true) >= $start + 0.99, 'the delayed message waits');
  $consumer->ack($message['id']);
}
check_same_elements($received, ['delayed', ...$bodies]);
$producer->cleanup();
