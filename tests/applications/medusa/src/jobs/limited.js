'use strict';

exports.config = { name: 'limited', schedule: '* * * * * *', numberOfExecutions: 3 };
exports.default = async () => {
  await fetch(`${process.env.LEDGER_URL}/limited/${process.pid}`);
};
