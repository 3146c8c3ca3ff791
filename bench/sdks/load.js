// Runs workflows: `node load.js SYSTEM ROLE ADDRESS [SETTING ...]`. The role is `caller`, `worker` or `both`.
// Each line of input, `STEPS IN_FLIGHT SECONDS`, is a load. Its answer is a line of JSON: the `latencies` in ms, and how many `steps`
// this process has run since its start. A load with nothing in flight only asks for that number. load.py and load.go do the same.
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

async function main([system, role, address, ...settings]) {
  let [started, stepsRun] = [0, 0];
  const step = async (number) => (stepsRun++, number + 1);
  const execute = await require(`./${system}`)({ role, address, step, settings });
  const run = async (steps) => {
    const number = started++;
    assert.equal(await execute(`w${number}`, { number, steps }), number + steps);
  };
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [steps, inFlight, seconds] = line.split(' ').map(Number);
    const latencies = await load(() => run(steps), inFlight, seconds);
    console.log(JSON.stringify({ latencies, steps: stepsRun }));
  }
  process.exit();
}

main(process.argv.slice(2));
