'use strict';
// Makes a sequence as small as it can, while it still shows the same thing.
const { play } = require('./play');

/** A step makes no sense without these. */
const NEEDED = ['at', 'op', 'queue', 'queueName', 'opts', 'tree', 'all', 'repeat', 'id', 'every', 'pattern', 'type', 'state', 'range', 'deduplication'];

const without = (value, key) => (Array.isArray(value) ? value.toSpliced(Number(key), 1) : Object.fromEntries(Object.entries(value).filter(([it]) => it !== key)));

/** Each copy of a value that lacks one field or item, at any depth. */
function* simpler(value, isInFlow = false) {
  if (typeof value !== 'object' || value === null) return;
  for (const key of Object.keys(value).filter((key) => key !== 'range')) {
    const isNeeded = NEEDED.includes(key) || (isInFlow && key === 'jobId') || (key === 'delay' && 'type' in value);
    if (!isNeeded && !(Array.isArray(value) && value.length === 1)) yield without(value, key);
    for (const inner of simpler(value[key], isInFlow || key === 'tree')) yield Object.assign(structuredClone(value), { [key]: inner });
  }
}

/** First without runs of steps, and only then with simpler steps. */
function* candidates(steps) {
  for (const size of [8, 3, 1]) yield Array.from({ length: Math.ceil((steps.length - 1) / size) }, (_, index) => steps.toSpliced(index * size, size));
  yield steps.flatMap((step, index) => [...simpler(step)].map((it) => steps.with(index, it)));
}

/** `shows` says whether an outcome still has what the sequence is about. */
async function shrink(backends, sequence, shows) {
  const hasShrunk = async (all) => {
    for (let first = 0; first < all.length; first += 6) {
      const some = all.slice(first, first + 6).map((steps) => ({ ...sequence, steps }));
      const found = some[(await play(backends, some, { patienceMs: 500 })).findIndex(shows)];
      if (found) return (sequence = found);
    }
  };
  for (let kind = 0; kind < 4; kind++) while (await hasShrunk([...candidates(sequence.steps)][kind]));
  while (await hasShrunk([...candidates(sequence.steps)][2]));
  return sequence;
}

module.exports = { shrink };
