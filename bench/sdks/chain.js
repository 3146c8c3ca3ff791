// The workflow of every system: each step gets the result of the one before.
'use strict';

module.exports = async ({ number, steps }, runStep) => {
  for (let step = 1; step <= steps; step++) number = await runStep(number, `step-${step}`);
  return number;
};
