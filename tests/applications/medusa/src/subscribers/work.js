'use strict';

exports.config = { event: 'work.submitted' };
exports.default = async ({ event: { data } }) => {
  await fetch(`${process.env.LEDGER_URL}/${data.kind}/${data.id}`);
};
