<?php
// The queue of Laravel: 200 jobs on two consumers that block; a delayed job, and a job that is released twice.
require 'common.php';
foreach (['Container', 'Redis', 'Queue'] as $component) require "Illuminate/$component/autoload.php";
use Illuminate\{Container\Container, Queue\RedisQueue, Redis\RedisManager};

function open_queue($port) {
  $redis = new RedisManager(new Container, 'phpredis', ['default' => ['host' => HOST, 'password' => PASSWORD, 'port' => $port]]);
  $queue = new RedisQueue($redis, retryAfter: 600, blockFor: 1);
  $queue->setContainer(new Container);
  return $queue;
}

$producer = open_queue(PRODUCER);
$consumers = array_map('open_queue', CONSUMERS);
$start = time();
$names = ['flaky', ...array_map(fn ($n) => "job$n", range(1, 200))];
$producer->later(2, 'delayed');
foreach ($names as $name) $producer->push($name);
check($consumers[0]->size() === 202, 'the queue has 202 jobs');

$completed = [];
for ($turn = 0; count($completed) < 202; ++$turn) {
  $job = $consumers[$turn % 2]->pop();
  if (!$job) continue;
  if ($job->getName() === 'flaky' && $job->attempts() < 3) {
    $job->release();
    continue;
  }
  check($job->getName() !== 'delayed' || time() >= $start + 2, 'the delayed job waits');
  $completed[] = $job->getName();
  $job->delete();
}
check_same_elements($completed, ['delayed', ...$names]);
check($producer->size() === 0, 'the queue is empty');
