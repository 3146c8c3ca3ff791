'use strict';
// The limiter with a `groupKey`, for jobs that the server does not know to be in a group, such as copied ones. It counts in one worker.
const { elapsed } = require('../hand-over');

class GroupWindows {
  /** @type {Map<string, { end: number, count: number }>} In the order of their ends. */
  #windows = new Map();

  /**
   * Counts a job. Returns for how long it must be postponed, or 0.
   * @param {string} group
   * @param {{ max: number, duration: number }} limiter
   */
  delayMs(group, { max, duration }) {
    const now = elapsed();
    for (const [name, { end }] of this.#windows) {
      if (end > now) break;
      this.#windows.delete(name);
    }
    const window = this.#windows.get(group) ?? { end: now + Number(duration), count: 0 };
    this.#windows.set(group, window);
    const fullWindows = Math.floor(window.count++ / max);
    return fullWindows === 0 ? 0 : Math.ceil(window.end - now + (fullWindows - 1) * duration);
  }
}

module.exports = { GroupWindows };
