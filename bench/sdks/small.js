'use strict';
const { connect, serve, workflow } = require('../../clients/workflows/dist/index.js');
const chain = require('./chain');

module.exports = async ({ role, address, step }) => {
  const definition = workflow('chain', (context, input) => chain(input, (number, name) => context.step(name, () => step(number))));
  const options = { address, taskQueue: 'bench' };
  const client = role === 'caller' ? connect(options) : await serve({ ...options, workflows: [definition], edition: 2 });
  return (id, input) => client.run(definition, { id, args: [input] });
};
