'use strict';
// A handler with steps, also as a sandboxed processor. It notes each run of a step in the file of its job.
const { appendFileSync } = require('node:fs');
const { step } = require('..');

module.exports = async (job) => {
  const noted = (name, value) =>
    step(job, name, ({ idempotencyKey }) => {
      appendFileSync(job.data.file, `${name} ${idempotencyKey}\n`);
      return typeof value === 'function' ? value() : value;
    });
  const isFirst = job.attemptsMade === 0;
  const values = [await noted('date', { at: new Date(0), gone: undefined, text: '\ud800' }), await noted('nothing', undefined), await noted('null', null)];
  appendFileSync(job.data.file, `saw ${JSON.stringify(values.map((it) => (it === undefined ? 'undefined' : it)))}\n`);
  let reject;
  const failure = new Promise((resolve) => (reject = resolve));
  // `slow` ends after the handler has thrown.
  const slow = noted('slow', () => failure.then(() => new Promise((resolve) => setTimeout(resolve, 50, 'late'))));
  const flaky = noted('flaky', () => {
    reject();
    if (isFirst) throw new Error('no');
    return 'yes';
  });
  return Promise.all([slow, flaky]);
};
