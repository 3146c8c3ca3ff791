// A real worker for the browser tests.

import { mkdir, rename, stat, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { ApplicationFailure, Context } from '@temporalio/activity';
import { bundleWorkflowCode, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { ADDRESS } from './space.js';
import { PATIENCE_MS } from './until.js';

Runtime.install({ logger: { log() {}, trace() {}, debug() {}, info() {}, warn() {}, error() {} } });

const activities = {
  checkFraud: async () => ({ score: 0.04 }),
  authorizeCard: async () => ({ authorization: 'A-5580-2231' }),
  reserveStock: async (request) => {
    if (Context.current().info.attempt === 1) throw ApplicationFailure.create({ type: 'StockError', message: '500 deadlock detected' });
    const nextRetryDelay = request?.order === 'backordered' && Context.current().info.attempt === 5 ? '20m' : undefined;
    throw ApplicationFailure.create({ type: 'ServiceUnavailable', message: '503 Service Unavailable', nextRetryDelay });
  },
  scoreApplicant: async () => ({ class: 'B' }),
  bookFlight: async () => ({ booking: 'F-20177' }),
  bookHotel: async () => ({ booking: 'H-99231' }),
  bookCar: async () => {
    throw ApplicationFailure.create({ type: 'NoCarAvailable', message: 'no car of class C in LIS', nonRetryable: true });
  },
  cancelHotel: async () => {
    throw ApplicationFailure.create({ type: 'BookingLocked', message: 'H-99231 is being changed by another user' });
  },
  resize: async (number) => {
    if (number % 97 === 50) throw ApplicationFailure.create({ type: 'BadImage', message: `image ${number}` });
  },
  echo: async (...values) => {
    if (String(values[0]).includes('fail')) throw ApplicationFailure.create({ type: String(values[0]), message: String(values[0]) });
    return values;
  },
  rest: () => Context.current().sleep('1 hour'),
  fail: async (text) => {
    throw ApplicationFailure.create({ type: text, message: text, details: [text] });
  },
};

/// The bundled workflows. Bundling takes many seconds, so the result is kept until the workflows change.
async function bundle() {
  const workflowsPath = fileURLToPath(new URL('workflows.js', import.meta.url));
  const folder = new URL('../../../node_modules/.cache/ui-tests/', import.meta.url);
  const file = new URL('workflows.js', folder);
  const changed = async (path) => (await stat(path).catch(() => undefined))?.mtimeMs ?? 0;
  if ((await changed(file)) < (await changed(workflowsPath))) {
    const { code } = await bundleWorkflowCode({ workflowsPath });
    await mkdir(folder, { recursive: true });
    // Another test may do the same at this moment.
    const own = new URL(`${process.pid}.js`, folder);
    await writeFile(own, code);
    await rename(own, file);
  }
  return { codePath: fileURLToPath(file) };
}

/// Runs a worker until `stop`.
export async function startWorker(taskQueue, options) {
  const workflowBundle = await bundle();
  const connection = await NativeConnection.connect({ address: ADDRESS });
  const worker = await Worker.create({ connection, taskQueue, workflowBundle, activities, identity: 'payments-6f7c9-k2x', shutdownForceTime: PATIENCE_MS, ...options });
  const running = worker.run();
  return {
    stop: async () => {
      worker.shutdown();
      await running;
      await connection.close();
    },
  };
}
