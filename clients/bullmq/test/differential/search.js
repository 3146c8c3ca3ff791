'use strict';
// Plays the sequences of many seeds, and says what differs.
const { generate } = require('./generate');
const { play } = require('./play');
const { shrink } = require('./shrink');

/** So many sequences run side by side. */
const WAVE = 110;

/** Faults of the same kind have the same operation, and differ in the same sort of things. */
const kindOf = ({ op, mismatches }) => `${op}: ${[...new Set(mismatches.map(({ aspect }) => aspect.split(' ')[0]))].filter((it) => ['state', 'result', 'events'].includes(it) || mismatches.length < 4).sort()}`;

/** `faults` has the seeds of each kind, with the sequence that shows it first. */
async function search(backends, { from, count, profile }) {
  const found = { compared: 0, known: new Map(), faults: new Map() };
  for (let first = from; first < from + count; first += WAVE) {
    const sequences = Array.from({ length: Math.min(WAVE, from + count - first) }, (_, index) => generate(first + index, profile));
    for (const [index, { compared, known, fault }] of (await play(backends, sequences)).entries()) {
      found.compared += compared;
      for (const name of new Set(known)) found.known.set(name, (found.known.get(name) ?? 0) + 1);
      if (!fault) continue;
      const [sequence, other] = [sequences[index], found.faults.get(kindOf(fault))];
      const shortest = other?.fault.at <= fault.at ? other : { sequence, fault };
      found.faults.set(kindOf(fault), { ...shortest, seeds: [...(other?.seeds ?? []), sequence.seed] });
    }
  }
  return found;
}

function describe({ profile, steps }, { at, mismatches }) {
  const lines = mismatches.map(({ aspect, redis, steadfast }) => `  ${aspect}\n    Redis:     ${JSON.stringify(redis)}\n    Steadfast: ${JSON.stringify(steadfast)}`);
  return [`  --replay '${JSON.stringify({ profile, steps: steps.filter((step) => step.at <= at) })}'`, ...lines].join('\n');
}

/** A text with the smallest sequence that has a fault of this kind. */
async function explain(backends, { sequence, fault }) {
  const cut = { ...sequence, steps: sequence.steps.filter((step) => step.at <= fault.at) };
  const small = await shrink(backends, cut, (outcome) => outcome.fault && kindOf(outcome.fault) === kindOf(fault));
  const [again] = await play(backends, [small], { patienceMs: 500 });
  return again.fault ? describe(small, again.fault) : `${describe(cut, fault)}\n  It does not show each time.`;
}

module.exports = { describe, explain, search };
