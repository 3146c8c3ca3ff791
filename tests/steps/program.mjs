// A worker or a caller, as programs.py drives it: each line of the input is a request, and each
// line of the output is an answer.

import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { program, send, work } from './bodies.mjs';
import { note, traceOf } from './ledger.mjs';
import { workflows } from './plan.mjs';
import { load, sdk } from './sdk.mjs';

const describe = ({ name, message, cause }) => ({ name, message, cause: cause?.name });
const withKey = ({ keyFile, ...options }) =>
  keyFile ? { ...options, apiKey: async () => readFileSync(keyFile, 'utf8') } : options;
let client;

const requests = {
  async serve(options) {
    const onError = (error) => note('error', describe(error));
    program.client = sdk.serve({
      workflows: Object.values(workflows),
      activities: { work },
      onError,
      ...withKey(options),
    });
    client = await program.client;
  },
  connect(options) {
    client = sdk.connect(withKey(options));
    program.client = client;
  },
  start: async ({ workflow = 'plan', ...options }) =>
    (await client.start(workflows[workflow], options)).runId,
  run: (options) => client.run(workflows.plan, options),
  result: ({ id }) => client.handle(id).result(),
  signal: ({ id, name, value }) => client.handle(id).signal(name, value),
  cancel: ({ id }) => client.handle(id).cancel(),
  send: ({ id, message, ms }) => delay(ms).then(() => send(id, message)),
  async replay({ history }) {
    const { replay } = await load('testing');
    return traceOf(() => replay(history, Object.values(workflows)));
  },
  // The released SDK has no entry `testing`. It takes the events as the server sends them.
  async replayReleased({ workflowId, page }) {
    // A released worker would spare the process the rejections of branches.
    const { spareBranches } = await load('rejections');
    process.off('unhandledRejection', spareBranches).on('unhandledRejection', spareBranches);
    const [{ Machine }, { rpcs }] = await Promise.all([load('machine'), load('messages')]);
    const { history } = rpcs.GetWorkflowExecutionHistory.response.decode(Buffer.from(page, 'hex'));
    const machine = new Machine(
      { workflowId, taskQueue: 'replay', bytesMax: Infinity },
      new Map(Object.entries(workflows)),
    );
    const trace = await traceOf(() => machine.take(history.events));
    if (machine.fault) throw machine.fault;
    return { trace, close: machine.close?.commandType };
  },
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
