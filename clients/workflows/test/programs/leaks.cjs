// A run that leaves errors uncaught in each possible place. The tests give it to several runners.

const assert = require('node:assert/strict');
const net = require('node:net');

const EXPECTED = [
  'abort listener',
  'activity',
  'forgotten branch',
  'microtask of a run',
  'microtask of a step',
  'socket',
  'step',
  'timer',
  'undefined',
];

function raise(error) {
  throw error;
}

const throwsAtAbort = ({ signal }) =>
  new Promise(() => signal.addEventListener('abort', () => raise(new Error('abort listener'))));

const throwsInTimer = () =>
  new Promise((resolve) =>
    setTimeout(() => {
      resolve();
      raise(new Error('timer'));
    }),
  );

const throwInMicrotask = (owner) => queueMicrotask(() => raise(new Error(`microtask of ${owner}`)));

const throwsInSocket = () =>
  new Promise((resolve) => {
    const server = net
      .createServer((peer) => peer.end('hello'))
      .listen(0, '127.0.0.1', () => {
        const socket = net.connect(server.address().port, '127.0.0.1').once('data', () => {
          socket.destroy();
          server.close();
          resolve();
          raise(new Error('socket'));
        });
      });
  });

async function leaky(ctx) {
  const late = ctx.step('reserve', () => {}).then(() => raise('sold out'));
  void Promise.reject(new Error('forgotten branch'));
  await ctx.step('rejects', () => void Promise.reject(new Error('step')));
  await ctx.step('rejects with nothing', () => void Promise.reject());
  await ctx.step('sets a timer', throwsInTimer);
  throwInMicrotask('a run');
  await ctx.step('queues a microtask', () => throwInMicrotask('a step'));
  await ctx.step('opens a socket', throwsInSocket);
  await ctx.step('listens', throwsAtAbort, { timeout: 1, retry: { attempts: 1 } }).catch(() => {});
  await ctx.activity('leak');
  return late.catch((reason) => reason);
}

module.exports = async function checkLeaks({ serve, workflow }, taskQueue) {
  const reported = new Set();
  const worker = await serve({
    taskQueue,
    workflows: [workflow('leaky', leaky)],
    activities: { leak: () => void Promise.reject(new Error('activity')) },
    onError: ({ message }) => reported.add(message.split(': ').at(-1)),
  });
  const result = await worker.run('leaky').finally(() => worker.stop());
  assert.equal(result, 'sold out');
  assert.equal([...reported].sort().join(), EXPECTED.join());
};
