'use strict';
// What a run tells the operator.

/** A note names so many of the jobs that it is about. */
const EXAMPLES = 5;

/** Why a job, a flow or a scheduler stays in Redis. The run goes on with the others. */
class CannotCopy extends Error {}

class Findings {
  /** How many of each the run has copied. `jobs` are those that have not ended. */
  counts = { jobs: 0, finished: 0, schedulers: 0 };
  /** @type {string[]} Work that is not on Steadfast. With any of these, the run fails. */
  problems = [];
  /** How many jobs stay in Redis because of these. */
  staying = 0;
  /** @type {Map<string, {count: number, examples: string[]}>} */
  #notes = new Map();

  /** @param {{key?: string, fields: import('./translate').Fields}[]} jobs Those without a key are no jobs in Redis. */
  count(jobs) {
    for (const { key, fields } of jobs) if (key) this.counts[fields.history?.state ? 'finished' : 'jobs']++;
  }

  /**
   * @param {string} what
   * @param {string} why
   * @param {number} [jobs] How many it is, if that is known.
   */
  problem(what, why, jobs = 0) {
    this.staying += jobs;
    this.problems.push(`${what} is not copied: ${why}`);
  }

  /**
   * Something that the operator must know, although no work is left behind. Equal notes become one line.
   * @param {{name: string}} queue
   * @param {string} text
   * @param {string} [example] The id of a job or a scheduler.
   */
  note(queue, text, example) {
    const line = `${queue.name}: ${text}`;
    const note = this.#notes.get(line) ?? { count: 0, examples: [] };
    this.#notes.set(line, note);
    if (example !== undefined && ++note.count <= EXAMPLES) note.examples.push(example);
  }

  get notes() {
    return [...this.#notes].map(([line, { count, examples }]) => {
      const more = count > EXAMPLES ? `, and ${count - EXAMPLES} more` : '';
      return count === 0 ? line : `${line} (${examples.join(', ')}${more})`;
    });
  }
}

module.exports = { CannotCopy, Findings };
