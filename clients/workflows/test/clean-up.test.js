// Programs without shields, whose clean-up comes back to the place of the cancelled work.

import assert from 'node:assert/strict';
import pLimit from 'p-limit';
import { raise, suite } from './support.js';

const KEYS = [...'abcd'];
const ignore = () => {};

/** Runs a generator as an async function, as code that is compiled for ES2016 does. */
function awaiter(generator) {
  const onValue = (value) => advance(generator.next(value));
  const onError = (error) => advance(generator.throw(error));
  const advance = ({ done, value }) => (done ? value : value.then(onValue, onError));
  return onValue();
}

/** The run is cancelled during the first step of "b". `after` has the steps that must follow. */
const PROGRAMS = {
  'an undo loop that is under way goes on': {
    after: ['undo c', 'undo d'],
    async code(step) {
      for (const key of KEYS) await step(`undo ${key}`).catch(ignore);
    },
  },
  'a batch of refunds stops': {
    after: [],
    async code(step) {
      for (const key of KEYS) await step(`refund ${key}`).catch(ignore);
    },
  },
  'a loop cleans up at its top': {
    after: ['tidy'],
    async code(step) {
      let hasFailed = false;
      for (const key of KEYS) {
        if (hasFailed) return await step('tidy');
        await step(`book ${key}`).catch(() => (hasFailed = true));
      }
    },
  },
  'a finally runs behind refused retries': {
    after: ['tidy b'],
    async code(step) {
      async function retry(name) {
        for (let attempt = 1; ; attempt++) {
          try {
            return await step(`${attempt}: ${name}`);
          } catch (error) {
            if (attempt === 3) throw error;
          }
        }
      }
      for (const key of KEYS) {
        try {
          await retry(`book ${key}`);
        } finally {
          await step(`tidy ${key}`);
        }
      }
    },
  },
  'work and clean-up share a limiter': {
    after: ['refund a'],
    async code(step) {
      const limit = pLimit(1);
      try {
        for (const key of KEYS) await limit(step, `charge ${key}`);
      } catch {
        await limit(step, 'refund a');
      }
    },
  },
  'a loop does not undo what it has not begun': {
    after: ['refund b'],
    async code(step) {
      for (const key of KEYS) {
        try {
          await step(`charge ${key}`);
        } catch {
          await step(`refund ${key}`);
        }
      }
    },
  },
  'a pool that calls itself stops': {
    after: [],
    async code(step) {
      async function next([key, ...rest]) {
        await step(`send ${key}`).catch(ignore);
        if (rest.length > 0) await next(rest);
      }
      await next(KEYS);
    },
  },
  'a loop that is compiled for ES2016 stops, and cleans up': {
    // Bun's stacks do not show that a generator was resumed.
    needsNode: true,
    after: ['tidy'],
    code(step) {
      function* send() {
        for (const key of KEYS) {
          try {
            yield step(`send ${key}`);
          } catch {
            continue;
          }
        }
        yield step('tidy');
      }
      return awaiter(send());
    },
  },
};

suite('clean-up and repeated work', (it) => {
  for (const [title, { after, code, needsNode }] of Object.entries(PROGRAMS)) {
    if (needsNode && process.versions.bun) continue;
    it(title, async (stage) => {
      const late = [];
      const body = async (ctx, name) => {
        if (ctx.isCancelled) return late.push(name);
        if (!name.endsWith(' b')) return;
        await stage.client.handle(stage.id).cancel();
        raise(new Error('interrupted'));
      };
      const options = { retry: { initialDelay: '1h' } };
      await stage.run((ctx) =>
        code((name) => ctx.step(name, () => body(ctx, name), options)).catch(ignore),
      );
      assert.deepEqual(late, after);
    });
  }
});
