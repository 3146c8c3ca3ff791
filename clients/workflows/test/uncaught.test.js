import assert from 'node:assert/strict';
import { once } from 'node:events';
import { launch, suite } from './support.js';

suite('errors that nothing catches', (it) => {
  for (const event of ['unhandledRejection', 'uncaughtException']) {
    it(`only an ${event} outside runs ends the process`, async (stage) => {
      const program = launch(stage, 'leaking.js', event);
      assert.deepEqual([await program.exited, program.stdout], [1, 'survived\n'], program.stderr);
      assert.match(program.stderr, /of the application/);
    });

    it(`only an ${event} outside runs reaches the application's listener`, async (stage) => {
      const program = launch(stage, 'leaking.js', event, 'listens');
      assert.deepEqual(
        [await program.exited, program.stdout, program.stderr],
        [3, 'survived\nheard: of the application\n', ''],
      );
    });
  }

  it('only a microtask outside runs ends the process', async (stage) => {
    const program = launch(stage, 'leaking.js', 'microtask');
    assert.deepEqual([await program.exited, program.stdout], [1, 'survived\n'], program.stderr);
    assert.match(program.stderr, /of the application/);
  });

  it('warnings that cannot be printed do not end the process', async (stage) => {
    const program = launch(stage, 'warning.js');
    await once(program.child.stderr.destroy(), 'close');
    program.child.stdin.end();
    assert.deepEqual([await program.exited, program.stdout], [0, 'survived\nheard: EPIPE\n']);
  });
});
