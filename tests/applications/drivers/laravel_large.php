<?php
// The queue of Laravel with many jobs: a bulk call, delayed jobs that are all due at once, and clearing.
require 'common.php';
foreach (['Container', 'Redis', 'Queue'] as $component) require "Illuminate/$component/autoload.php";
use Illuminate\{Container\Container, Queue\RedisQueue, Redis\RedisManager};

$queue = new RedisQueue(new RedisManager(new Container, 'phpredis', ['default' => ['host' => HOST, 'password' => PASSWORD, 'port' => PRODUCER]]));
$queue->setContainer(new Container);
$redis = $queue->getConnection()->client();

$queue->bulk(array_map(fn ($n) => "job$n", range(1, BULK)));
$jobs = $redis->lRange('queues:default', 0, -1);
check(count($jobs) === BULK, 'the bulk call adds all jobs');

foreach (range(1, HISTORY / BULK) as $time)
  $redis->zAdd('queues:default:delayed', ...array_merge(...array_map(fn ($job) => [$time, $job . str_repeat(' ', $time)], $jobs)));
$queue->pop()->delete();
check($redis->lLen('queues:default') === BULK + HISTORY - 1, 'a pop moves all due jobs to the queue: ' . $redis->getLastError());
check($queue->clear('default') === BULK + HISTORY - 1 && $redis->dbSize() === 0, 'clearing removes all jobs');
