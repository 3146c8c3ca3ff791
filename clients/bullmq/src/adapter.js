'use strict';
// What the adapters for BullMQ 5 and Bull share. These libraries have no choice of a backend, so an adapter replaces their methods.

/** @typedef {(...args: any[]) => any} Method */
/** @typedef {{ factory: Method, refusesRedis: boolean }} Preloaded */

/**
 * All copies of this package share it, so that the last `preload` counts, and only one warns.
 * @type {{ current?: Preloaded, watchesRedis?: boolean, adapts?: boolean, adapted?: WeakSet<object>, stopsUnreached?: boolean, hasReportedUnreached?: boolean }}
 */
const shared = (/** @type {any} */ (globalThis)[Symbol.for('steadfast-bullmq.preload')] ??= {});

const allowsRedis = () => /^(1|true|yes)$/i.test(process.env.STEADFAST_JOBS_ALLOW_REDIS?.trim() ?? '');

/** Whether these libraries use Steadfast. The first queue decides it for all, because the program may load its `.env` late. */
const adapts = () => (shared.adapts ??= Boolean(shared.current?.refusesRedis) && !allowsRedis());

/**
 * Replaces those of the methods that a prototype, class or module has. The originals run if the library stays on Redis.
 * @param {any} target
 * @param {(original: Record<string, Method>) => Record<string, Method> & ThisType<any>} replacements
 */
function override(target, replacements) {
  /** @type {Record<string, Method>} */
  const original = {};
  for (const [name, method] of Object.entries(replacements(original))) {
    if (typeof target?.[name] !== 'function') continue;
    original[name] = target[name];
    target[name] = function (/** @type {unknown[]} */ ...args) {
      return (adapts() ? method : original[name]).apply(this, args);
    };
  }
}

/**
 * Opens a `Backend`, as BullMQ 6 would. The caller must close it.
 * @param {unknown} owner The queue or worker.
 * @param {string} name
 * @param {object} options As BullMQ 6 has them.
 * @param {{ withBlockingConnection?: boolean, blocking?: boolean }} role The first is for a worker, the second for a reader of events.
 */
const openBackend = (owner, name, options, role = {}) => shared.current?.factory.call(owner, name, options, role);

/** Whether nobody has adapted this copy of a library yet. From now on, somebody has. @param {object} library */
function claim(library) {
  shared.adapted ??= new WeakSet();
  const isFirst = !shared.adapted.has(library);
  shared.adapted.add(library);
  return isFirst;
}

/** The server's code, and BullMQ's. */
const COLLISIONS = ['scheduler-collision', -10];
const SHIFT_MAX_MS = 32;

/**
 * Upserts a scheduler for this time, or some milliseconds later if an old job has the id for it.
 * @param {number} at
 * @param {(at: number) => Promise<any>} upsert
 */
async function atFreeTime(at, upsert) {
  for (let shiftMs = 0; ; shiftMs++) {
    try {
      return await upsert(at + shiftMs);
    } catch (error) {
      if (!COLLISIONS.includes(/** @type {any} */ (error).code) || shiftMs === SHIFT_MAX_MS) throw error;
    }
  }
}

module.exports = { adapts, allowsRedis, atFreeTime, claim, openBackend, override, shared };
