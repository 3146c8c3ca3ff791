#!/usr/bin/env node
'use strict';
const { parseArgs } = require('node:util');
const { Copy } = require('./copy');
const { steadfast } = require('./index');

const USAGE = `Pauses BullMQ's queues in Redis, and copies their jobs and schedulers to Steadfast.

Usage: steadfast-bullmq-copy --redis redis://HOST:6379 [--url http://HOST:7243] [--namespace NAME] [--prefix bull] [QUEUE ...]

Without a QUEUE, it copies all queues. STEADFAST_API_KEY has the key, if the server needs one.`;

async function main() {
  const options = Object.fromEntries(['redis', 'url', 'namespace', 'prefix'].map((name) => [name, { type: 'string' }]));
  const { values, positionals } = parseArgs({ options: { ...options, help: { type: 'boolean', short: 'h' } }, allowPositionals: true });
  if (values.help) return console.log(USAGE);
  if (!values.redis) throw new Error(`--redis is missing\n\n${USAGE}`);
  const redis = new (require('ioredis'))(values.redis, { lazyConnect: true, retryStrategy: null });
  await new Promise((resolve, reject) => redis.on('error', reject).connect().then(resolve, reject));
  try {
    const backend = steadfast({ url: values.url, namespace: values.namespace, timeoutMs: 5000 });
    const { jobs, schedulers } = await new Copy({ redis, backend, prefix: values.prefix, report: console.log }).run(positionals);
    console.log(`Copied ${jobs} jobs and ${schedulers} schedulers. The queues in Redis stay paused.`);
  } finally {
    redis.disconnect();
  }
}

main().catch((error) => {
  console.error(`steadfast-bullmq-copy: ${error.message}`);
  process.exitCode = 1;
});
