// Runs workflows with one step: `node load.js SYSTEM ADDRESS [SETTING ...]`. load.py is the same for Python.
// Each line of input, `IN_FLIGHT SECONDS`, is a load. Its answer is a line with the latencies in ms.
'use strict';
const assert = require('node:assert/strict');
const readline = require('node:readline');

// Servers retry a workflow that cannot succeed for a long time.
const LATE_SECONDS_MAX = 30;

async function load(run, inFlight, seconds) {
  const end = performance.now() + seconds * 1000;
  const latencies = [];
  const loop = async () => {
    for (let began; (began = performance.now()) < end; latencies.push(performance.now() - began)) await run();
  };
  const watch = setTimeout(() => assert.fail('a workflow has no result'), (seconds + LATE_SECONDS_MAX) * 1000);
  await Promise.all(Array.from({ length: inFlight }, loop));
  clearTimeout(watch);
  return latencies;
}

async function main([system, address, ...settings]) {
  let [started, steps] = [0, 0];
  const step = async (number) => (steps++, number + 1);
  const execute = await require(`./${system}`)(address, step, settings);
  const run = async () => {
    const number = started++;
    assert.equal(await execute(`w${number}`, number), number + 1);
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const latencies = await load(run, ...line.split(' ').map(Number));
    assert.equal(steps, started, 'each workflow must run its step once');
    console.log(JSON.stringify(latencies));
  }
  process.exit();
}

main(process.argv.slice(2));
