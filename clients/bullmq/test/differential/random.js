'use strict';
const { createHash } = require('node:crypto');

/** Choices that only depend on the seed. */
class Random {
  #seed;
  #count = 0;

  constructor(seed) {
    this.#seed = seed;
  }

  fraction() {
    return createHash('md5').update(`${this.#seed}/${this.#count++}`).digest().readUInt32BE() / 2 ** 32;
  }

  below(end) {
    return Math.floor(this.fraction() * end);
  }

  chance(probability) {
    return this.fraction() < probability;
  }

  pick(...items) {
    return items[this.below(items.length)];
  }

  /** The fields, or none. */
  maybe(probability, fields) {
    return this.chance(probability) ? fields : {};
  }

  /** One of the names, each as often as its weight says. */
  weighted(weights) {
    let left = this.fraction() * Object.values(weights).reduce((sum, weight) => sum + weight);
    return Object.keys(weights).find((name) => (left -= weights[name]) < 0);
  }
}

module.exports = { Random };
