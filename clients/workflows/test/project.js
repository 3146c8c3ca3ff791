// A user's project, with the built package and the files of a guide.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { spawnGuarded } from '../../../tests/shared/node/index.js';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

export class Project {
  /** It gets each block of code in the guide whose first line names a file. */
  constructor(folder, guide) {
    this.folder = folder;
    for (const name of ['package.json', 'dist']) {
      const target = join(folder, 'node_modules/steadfast-workflows', name);
      cpSync(join(ROOT, 'clients/workflows', name), target, { recursive: true });
    }
    const text = readFileSync(join(ROOT, 'docs/guides', guide), 'utf8');
    for (const [, name, code] of text.matchAll(/^```js\n\/\/ (\S+)\n(.*?)^```/gms)) {
      this.write(name, code);
    }
  }

  write(name, text) {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }

  edit(name, before, after) {
    const text = readFileSync(join(this.folder, name), 'utf8');
    assert.ok(text.includes(before));
    this.write(name, text.replace(before, after));
  }

  /** Starts the runtime of this test in the project. */
  launch(args, variables) {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, NO_COLOR: '1', ...variables };
    const child = spawnGuarded(process.execPath, args, { cwd: this.folder, env });
    const program = { child, output: '', exited: once(child, 'close').then(([code]) => code) };
    child.stdout.on('data', (chunk) => (program.output += chunk));
    child.stderr.on('data', (chunk) => (program.output += chunk));
    return program;
  }

  /** Returns the output of a program that must succeed. */
  async run(args, variables) {
    const program = this.launch(args, variables);
    assert.equal(await program.exited, 0, program.output);
    return program.output;
  }
}
