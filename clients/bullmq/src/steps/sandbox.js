'use strict';
// The steps of a sandboxed processor. The worker's process has the lock, so the sandbox sends each call to it, over the channel that
// the library has opened. Both libraries ignore messages with a command that they do not know.
const threads = require('node:worker_threads');
const { attemptOf, hasSteps } = require('./of-job');

/** @typedef {import('./attempt').Steps} Steps */
/** @typedef {{ cmd: string, ticket: number, call: number, method: keyof Steps, args: [string, string] }} Request */

const COMMAND = 'steadfast-step';
/** A field of the job in the sandbox. A sandbox runs one attempt after the other, and a step of an earlier one may still be running. */
const TICKET = 'steadfastTicket';
const SERVED = Symbol.for('steadfast-bullmq.serves-steps');

/**
 * @param {any} job Missing if its attempt has ended.
 * @param {Request} request
 */
async function answerOf(job, { method, args }) {
  try {
    if (!job) throw new Error(`The step "${args[0]}" belongs to an attempt that has ended.`);
    return { value: await attemptOf(job)[method](...args) };
  } catch (/** @type {any} */ error) {
    return { error: { name: error.name, message: error.message, code: error.code } };
  }
}

/**
 * @param {any} child A sandbox, as the library has it.
 * @param {(sent: any) => any} jobOf The job object for what the library sends to the sandbox.
 */
function serveChild(child, jobOf) {
  /** @type {Map<number, unknown>} The jobs. */
  const tickets = new Map();
  const send = child.send.bind(child);
  let lastTicket = 0;
  child.send = (/** @type {any} */ message, /** @type {unknown[]} */ ...rest) => {
    if (!message?.job) return send(message, ...rest);
    for (const [ticket, job] of tickets) if (!hasSteps(job) || attemptOf(job).isIdle) tickets.delete(ticket);
    tickets.set(++lastTicket, jobOf(message.job));
    return send({ ...message, job: { ...(message.job.toJSON?.() ?? message.job), [TICKET]: lastTicket } }, ...rest);
  };
  child.on('message', async (/** @type {Request} */ request) => {
    if (request?.cmd !== COMMAND) return;
    const answer = await answerOf(tickets.get(request.ticket), request);
    // The sandbox may have died, which the library reports. Bull's takes a callback, and BullMQ's returns a promise.
    await Promise.allSettled([send({ cmd: COMMAND, call: request.call, ...answer }, () => undefined)]);
  });
  child.on('exit', () => tickets.forEach((job) => hasSteps(job) && attemptOf(job).abandonAll()));
}

/**
 * @param {any} pool The library's pool of sandboxes.
 * @param {(sent: any) => any} jobOf
 */
function servePool(pool, jobOf) {
  const retain = pool.retain.bind(pool);
  pool.retain = async (/** @type {unknown[]} */ ...args) => {
    const child = await retain(...args);
    if (!child[SERVED]) serveChild(child, jobOf);
    child[SERVED] = true;
    return child;
  };
}

/** BullMQ only sends the fields of a job, so this keeps the objects. @param {any} worker Its constructor has returned. */
function serveWorker(worker) {
  if (!worker.childPool) return;
  /** @type {Map<string, unknown>} */
  const jobs = new Map();
  const { processFn } = worker;
  worker.processFn = (/** @type {{ id: string }} */ job, /** @type {unknown[]} */ ...rest) => {
    jobs.set(job.id, job);
    return processFn(job, ...rest).finally(() => jobs.get(job.id) === job && jobs.delete(job.id));
  };
  servePool(worker.childPool, ({ id }) => jobs.get(id));
}

/** @type {Map<number, (answer: { value?: unknown, error?: { message: string } }) => void> | undefined} */
let calls;
let lastCall = 0;

/** @param {Omit<Request, 'cmd' | 'call'>} request @returns {Promise<any>} */
function askWorker(request) {
  const port = threads.parentPort;
  if (!calls) {
    calls = new Map();
    (port ?? process).on('message', (/** @type {any} */ answer) => answer?.cmd === COMMAND && calls?.get(answer.call)?.(answer));
  }
  return new Promise((resolve, reject) => {
    const message = { cmd: COMMAND, call: ++lastCall, ...request };
    calls?.set(message.call, ({ value, error }) => {
      calls?.delete(message.call);
      if (error) reject(Object.assign(new Error(error.message), error));
      else resolve(value);
    });
    if (port) port.postMessage(message);
    else process.send?.(message);
  });
}

/**
 * @param {any} job
 * @returns {Steps | undefined} Only for the job of a sandbox.
 */
function stepsInSandbox(job) {
  const ticket = job?.[TICKET];
  if (ticket === undefined) return undefined;
  // JSON would turn an `undefined` in a list into `null`.
  const remote = (/** @type {keyof Steps} */ method) => (/** @type {any[]} */ ...args) => askWorker({ ticket, method, args: /** @type {any} */ (args.filter((it) => it !== undefined)) });
  return { begin: remote('begin'), save: remote('save'), fail: remote('fail'), abandon: remote('abandon') };
}

module.exports = { servePool, serveWorker, stepsInSandbox };
