'use strict';

exports.config = { name: 'endless', schedule: '* * * * * *' };
exports.default = async (container, { scheduledFor }) => {
  await fetch(`${process.env.LEDGER_URL}/endless/${scheduledFor.getTime()}`);
};
