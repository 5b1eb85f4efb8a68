// A producer and a worker of BullMQ. ../events.py describes what they record.
const fs = require('fs');
const path = require('path');
const { setTimeout: sleep } = require('timers/promises');
const { Queue, Worker } = require('bullmq');
const connection = require(path.resolve('ioredis_options.js'));

const record = (kind, id) => fs.appendFileSync('events', `BullMQ ${kind} ${id} ${Number(process.hrtime.bigint()) / 1e9}\n`);
const report = error => console.error('BullMQ:', error.message);

async function produce() {
  const queue = new Queue('jobs', { connection }).on('error', report);
  for (let number = 0; !fs.existsSync('stop'); ++number) {
    const jobId = `${process.env.CLIENT_HOST}-${number}`;
    await queue.add('job', {}, { jobId }).then(() => record('acknowledged', jobId), report);
    await sleep(100);
  }
}

new Worker('jobs', async job => record('ran', job.id), { connection, concurrency: 2 }).on('error', report);
produce();
