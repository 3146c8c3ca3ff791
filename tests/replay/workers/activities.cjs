// The activities of both workers in JavaScript.

const { appendFileSync } = require('node:fs');

for (const name of ['reserve', 'charge', 'ship', 'hold', 'holdAgain']) {
  if (name === process.env.WITHOUT_ACTIVITY) continue;
  exports[name] = async (size) => {
    appendFileSync(process.env.EFFECTS, `${name}\n`);
    if (name.startsWith('hold')) throw new Error('not yet');
    return 'x'.repeat(size);
  };
}
