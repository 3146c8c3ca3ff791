'use strict';
// Programs call `empty()` and then `add()` or `close()` without waiting, because Redis keeps their order. Here a change can take
// several calls, so it waits for the earlier changes of other kinds.
const clock = require('../clock');

/** How often a queue that closes checks that the server is still there. Bull gives Redis as long. */
const CLOSE_MS = 500;

class Order {
  /** @type {{ kind: unknown, start?: Promise<unknown>, open: Set<Promise<unknown>> }} The latest changes, which run together. */
  #run = { kind: undefined, open: new Set() };

  /**
   * @template T
   * @param {() => Promise<T>} change
   * @param {unknown} [kind] Without one, the change runs alone.
   * @returns {Promise<T>}
   */
  run(change, kind = Symbol()) {
    if (kind !== this.#run.kind) {
      const { open } = this.#run;
      this.#run = { kind, start: open.size > 0 ? Promise.allSettled(open) : undefined, open: new Set() };
    }
    const { start, open } = this.#run;
    const outcome = start ? start.then(change) : change();
    open.add(outcome);
    return outcome.finally(() => open.delete(outcome));
  }

  /** Waits for the changes so far, as long as the server is there. @param {any} backend */
  async end(backend) {
    let timer;
    const away = new Promise((resolve) => (timer = clock.setInterval(() => backend.connection.isOpen || resolve(undefined), CLOSE_MS)));
    await Promise.race([Promise.allSettled(this.#run.open), away]);
    clock.clearInterval(timer);
  }
}

module.exports = { Order };
