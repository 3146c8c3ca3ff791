'use strict';
// Runs one step of a job, unless an earlier attempt has stored its result (docs/guides/job-steps.md).
const { text } = require('../convert');
const { attemptOf } = require('./of-job');
const { stepsInSandbox } = require('./sandbox');

/** The first attempt also gets its value from the JSON, so that it sees what later attempts will. @param {string | undefined} json */
const parse = (json) => (json === undefined ? undefined : JSON.parse(json));

/**
 * See index.d.ts.
 * @param {unknown} job
 * @param {string} name
 * @param {(context: { idempotencyKey: string }) => unknown} run
 */
async function step(job, name, run) {
  if (typeof name !== 'string' || name === '' || text(name) !== name || Buffer.byteLength(name) > 1000) throw new TypeError('The name of a step must be a well-formed text of 1 to 1,000 bytes.');
  if (typeof run !== 'function') throw new TypeError(`The step "${name}" needs a function, as in step(job, name, () => work()).`);
  const steps = stepsInSandbox(job) ?? attemptOf(job);
  const begun = await steps.begin(name);
  if (begun.isDone) return parse(begun.json);
  let value, json;
  try {
    value = await run({ idempotencyKey: begun.idempotencyKey });
  } catch (error) {
    await steps.abandon(name);
    throw error;
  }
  try {
    json = JSON.stringify(value);
  } catch (/** @type {any} */ error) {
    return steps.fail(name, `its result is no JSON: ${error.message}`);
  }
  await steps.save(name, json);
  return parse(json);
}

module.exports = { step };
