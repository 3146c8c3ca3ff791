// A worker or a caller, as programs.py drives it: each line of the input is a request, and each line of the output is an answer.

import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { connect, serve } from '../../clients/workflows/dist/index.js';
import { note, plan, work } from './plan.mjs';

const describe = (error) => ({ name: error.name, message: error.message });
const withKey = ({ keyFile, ...options }) => (keyFile ? { ...options, apiKey: async () => readFileSync(keyFile, 'utf8') } : options);
let client;

const requests = {
  async serve(options) {
    const onError = (error) => note('error', describe(error));
    client = await serve({ workflows: [plan], activities: { work }, onError, ...withKey(options) });
  },
  connect: (options) => void (client = connect(withKey(options))),
  start: async (options) => (await client.start(plan, options)).runId,
  run: (options) => client.run(plan, options),
  result: ({ id }) => client.handle(id).result(),
  signal: ({ id, name, value }) => client.handle(id).signal(name, value),
  cancel: ({ id }) => client.handle(id).cancel(),
  async stop(options) {
    await client.stop(options);
    // The process must now end by itself.
    process.stdin.unref();
  },
};

const input = createInterface({ input: process.stdin });
input.on('close', () => process.exit());
input.on('line', async (line) => {
  const { number, request, fields } = JSON.parse(line);
  try {
    console.log(JSON.stringify({ number, value: await requests[request](fields) }));
  } catch (error) {
    console.log(JSON.stringify({ number, error: describe(error) }));
  }
});
