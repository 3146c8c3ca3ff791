'use strict';
// Applications match on the codes and texts of BullMQ's errors, so the server's refusals become those.

const IS_REFUSAL = Symbol.for('steadfast-bullmq.refusal');

/** A refusal of the server (docs/reference/job-protocol.md#errors). */
class Refusal extends Error {
  /** Each bundle of a program has its own copy of this class, and they share one connection. */
  static [Symbol.hasInstance](error) {
    return error?.[IS_REFUSAL] === true;
  }

  get [IS_REFUSAL]() {
    return true;
  }

  constructor({ code, message }) {
    super(message);
    this.code = code;
  }
}

/** BullMQ's workers recognise this text, and do not report the error. */
const closed = () => new Error('Connection is closed.');

/** BullMQ's workers recognise this code, and try again. */
const unreachable = (why) => Object.assign(new Error(why), { code: 'ECONNREFUSED' });

/** Whether it is one of the two errors above. */
const isAway = (error) => error.code === 'ECONNREFUSED' || error.message === closed().message;

/** Prints that listeners have missed events, and returns that as an error. */
function warnOfGap(queue, missed, after) {
  const message = `The listeners of the queue ${queue} have missed ${missed} events after ${after}, which the server no longer has. A wait for a job that has ended meanwhile may never end.`;
  const code = 'STEADFAST_EVENTS_MISSED';
  process.emitWarning(message, { code });
  return Object.assign(new Error(message), { code, missed });
}

const TEXTS = {
  'job-not-found': [-1, ({ id }) => `Missing key for job ${id}.`],
  'lock-lost': [-2, ({ id }) => `Missing lock for job ${id}.`],
  'wrong-state': [-3, ({ id, state }) => `Job ${id} is not in the ${state} state.`],
  'pending-children': [-4, ({ id }) => `Job ${id} has pending dependencies.`],
  'parent-not-found': [-5, ({ parentKey }) => `Missing key for parent job ${parentKey}.`],
  'lock-mismatch': [-6, ({ id }) => `Lock mismatch for job ${id}. Cmd`],
  'parent-taken': [-7, ({ parentKey }) => `The parent job ${parentKey} cannot be replaced.`],
  'of-scheduler': [-8, ({ id }) => `Job ${id} belongs to a job scheduler and cannot be removed directly.`],
  'failed-children': [-9, ({ id }) => `Cannot complete job ${id} because it has at least one failed child.`],
  'scheduler-collision': [-10, () => 'Cannot create job scheduler iteration - job ID already exists.'],
  'scheduler-busy': [-11, () => 'Cannot create job scheduler iteration - current and next time slots already have jobs.'],
};

/** A handler for a rejected call. `command` is the name of the Redis script that BullMQ's message would have. */
const asBullMq =
  (command, { id, state = 'active', parentKey } = {}) =>
  (error) => {
    if (error.code === 'active-jobs') throw new Error('Cannot obliterate queue with active jobs');
    if (!(error instanceof Refusal && Object.hasOwn(TEXTS, error.code))) throw error;
    const [code, text] = TEXTS[error.code];
    const from = error.code === 'lock-mismatch' ? ` from ${state}` : '';
    const translated = new Error(`${text({ id, state, parentKey })} ${command}${from}`);
    if (error.code === 'failed-children') translated.name = 'UnrecoverableError';
    throw Object.assign(translated, { code });
  };

/** As `asBullMq`, for a call that adds `jobs`. BullMQ's text has the parent of the job that is the cause. */
const asAddError = (jobs) => (error) => {
  const isCause = ({ id, parent }) =>
    error.code === 'parent-taken'
      ? error.message.startsWith(`job ${id} exists`)
      : error.message.startsWith(`the queue ${parent.queue} has no job ${parent.id} that`);
  const children = jobs.filter(({ parent }) => parent);
  const cause = children.find(isCause) ?? children[0];
  try {
    asBullMq('addJob', { parentKey: cause?.parentKey })(error);
  } catch (translated) {
    // Redis only reports an error of the first job, so programs match on no other text.
    if (error.code === 'parent-taken' && cause !== jobs[0]) translated.message += ` (${error.message})`;
    return translated;
  }
};

module.exports = { Refusal, asAddError, asBullMq, closed, isAway, unreachable, warnOfGap };
