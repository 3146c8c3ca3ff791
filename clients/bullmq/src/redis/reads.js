'use strict';
// Answers simple reads of a queue's lists from the server. Programs such as Medusa make them at their start.
const { openBackend } = require('../adapter');
const { libraryOf } = require('./keys');

const OF_LIST = /^(.+):([^:]+):(wait|active)$/;
const OF_SORTED_SET = /^(.+):([^:]+):(delayed|prioritized|waiting-children|completed|failed|repeat)$/;

/** @typedef {(backend: any, state: string, start: number, end: number) => Promise<unknown>} Read */

/** @type {Read} */
const count = async (backend, state) => (await backend.getCounts([state]))[0];

/** Redis has the newest job of a list first, and the lowest score of a sorted set. @param {boolean} isAscending @returns {Read} */
const ids = (isAscending) => async (backend, state, start, end) =>
  state === 'repeat'
    ? (await backend.schedulers(start, end, isAscending)).map((/** @type {{ id: string }} */ it) => it.id)
    : (await backend.getRanges([state], start, end, isAscending))[0];

/** For each command: its keys, how many numbers follow the key, and its answer. @type {Map<string, [RegExp, number, Read]>} */
const READS = new Map([
  ['llen', [OF_LIST, 0, count]],
  ['lrange', [OF_LIST, 2, ids(false)]],
  ['zcard', [OF_SORTED_SET, 0, count]],
  ['zrange', [OF_SORTED_SET, 2, ids(true)]],
  ['zrevrange', [OF_SORTED_SET, 2, ids(false)]],
]);

/**
 * What Redis would answer if it had the queue. `undefined` if the command is no such read.
 * @param {string} command
 * @param {unknown[]} args The first is the key of a queue.
 */
function answerOf(command, [key, ...rest]) {
  const [keys, length, read] = READS.get(command.toLowerCase()) ?? [];
  const [, prefix, name, state] = keys?.exec(String(key)) ?? [];
  const numbers = rest.map((it) => Number(String(it)));
  if (!read || !state || numbers.length !== length || !numbers.every(Number.isInteger)) return undefined;
  const library = libraryOf(`${prefix}:${name}`);
  // Bull has one list for the jobs with and without a priority.
  if (!library || (library === 'Bull' && ['wait', 'prioritized'].includes(state))) return undefined;
  const backend = openBackend(undefined, name, { prefix });
  return read(backend, state, numbers[0], numbers[1]).finally(() => backend.close());
}

module.exports = { answerOf };
