'use strict';
// Copies the jobs that have not run yet, and the schedulers, from Redis (docs/migrate/from-bullmq.md).
const { move } = require('./copy/move');

class Copy {
  /** `redis` is a client of ioredis, and `backend` the result of `steadfast()`. copy/move.js has the other options. */
  constructor(options) {
    this.options = options;
  }

  /** Returns the numbers of jobs and schedulers that it has copied. If any stay in Redis, it copies the others and then fails. */
  async run(names) {
    const { counts, problems } = await move({ partial: true, ...this.options }, names ?? []);
    if (problems.length > 0) throw new Error(problems.join('\n'));
    return { jobs: counts.jobs, schedulers: counts.schedulers };
  }
}

module.exports = { Copy };
