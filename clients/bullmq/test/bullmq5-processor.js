'use strict';
// A sandboxed processor with a queue of its own.
const { connection } = require('./bullmq5-support');

module.exports = async ({ data, queueName }) => {
  const queue = new (require(data.library).Queue)(queueName, { connection });
  const count = await queue.getActiveCount();
  await queue.close();
  return count;
};
