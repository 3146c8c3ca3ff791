'use strict';
// BullMQ's objects for one sequence on one backend.
const { setTimeout: sleep } = require('node:timers/promises');
const { array2obj } = require('bullmq');
const { ByHand } = require('./by-hand');
const { OPERATIONS } = require('./operations');
const { RealWorkers } = require('./real-workers');
const { snapshot } = require('./snapshot');
const { earlyEvent } = require('./versions');

/** Workers that are not quiet by then never will be. */
const PATIENCE_MS = 30_000;

class Side {
  errors = [];
  /** The ids of the jobs that were given children. Only theirs are read. */
  parents = new Set();
  #lastEvents = {};
  #events = [];
  #result;

  /** `backend` is one of backends.js. */
  constructor(backend, profile, prefix) {
    const { FlowProducer, Queue } = backend.library;
    Object.assign(this, backend, { profile, options: { connection: backend.connection, prefix, skipVersionCheck: true } });
    this.queues = Object.fromEntries(profile.queues.map((name) => [name, new Queue(name, this.options, this.factory)]));
    this.flows = profile.weights.flow && new FlowProducer(this.options, this.factory);
    this.workers = new (profile.concurrency ? RealWorkers : ByHand)(this);
  }

  /** The queues have written their settings by then. */
  ready() {
    return Promise.all(Object.values(this.queues).map((queue) => queue.queueMetaInitialized ?? queue.waitUntilReady().then(() => queue.isPaused())));
  }

  async perform(step, job) {
    [this.#events, this.errors.length] = [[], 0];
    try {
      this.#result = await OPERATIONS[step.op].run(this, step, job);
    } catch (error) {
      this.#result = { error: error.message };
    }
  }

  /** What the last step has returned and emitted, and the queues as they are when the workers have nothing more to do. */
  async observe() {
    for (let [pauseMs, end] = [1, performance.now() + PATIENCE_MS]; ; await sleep((pauseMs = Math.min(2 * pauseMs, 100)))) {
      await this.#readEvents();
      const seen = await snapshot(this);
      // It has taken several calls, and only holds if nothing has happened meanwhile.
      const isQuiet = !this.profile.concurrency || ((await this.workers.isQuiet(seen.lists)) && (await this.#readEvents()) === 0);
      if (isQuiet || this.#isStuck() || performance.now() > end) return { ...seen, isQuiet, ...this.#outcome() };
    }
  }

  /** A worker of an early BullMQ 5 leaves a job active if it could not fail it. */
  #isStuck() {
    return this.profile.isEarly && this.errors.length > 0;
  }

  #outcome() {
    return { result: this.#result, events: [...this.#events], errors: [...this.errors] };
  }

  /** Returns how many are new. */
  async #readEvents() {
    const before = this.#events.length;
    for (const name of Object.keys(this.queues)) {
      for (const [id, fields] of await this.eventsAfter(this.queues[name], this.#lastEvents[name] ?? '0-0')) {
        const event = { queue: name, ...array2obj(fields) };
        if (this.profile.hasRealClock) delete event.delay;
        this.#events.push(this.profile.isEarly ? earlyEvent(event) : event);
        this.#lastEvents[name] = id;
      }
    }
    return this.#events.length - before;
  }

  async close() {
    await this.workers.close();
    await Promise.all([...Object.values(this.queues), this.flows].map((it) => it?.close()));
  }
}

module.exports = { PATIENCE_MS, Side };
