'use strict';
// BullMQ's cursors are numbers, and those of the server are texts. A position alone would skip items when earlier ones leave the list.
// So a number has a position, and a checksum of the server's cursor there.
const { createHash } = require('node:crypto');

/** Position and checksum have 26 bits each. */
const RANGE = 2 ** 26;
const KEPT = 1000;

/** The server's cursors for the latest numbers of this process, by list and number. @type {Map<string, string>} */
const kept = new Map();

/** It is never 0. @param {string} cursor */
const checksumOf = (cursor) => 1 + (createHash('sha256').update(cursor).digest().readUInt32BE() % RANGE);

/**
 * @param {string} list A name for it.
 * @param {number} skip How many items come before the cursor.
 * @param {string} cursor
 */
function numberOf(list, skip, cursor) {
  const number = checksumOf(cursor) * RANGE + (skip % RANGE);
  kept.delete(`${list} ${number}`);
  kept.set(`${list} ${number}`, cursor);
  if (kept.size > KEPT) kept.delete(kept.keys().next().value ?? '');
  return number;
}

/**
 * Where a list goes on. If the number is that of another process, and its item has moved, the list begins again. A scan of
 * Redis can repeat items, too.
 * @param {string} list
 * @param {number} number Without a checksum, it is a position that the program has chosen.
 * @param {(index: number) => Promise<string | undefined>} cursorAfter The server's cursor after an item.
 * @returns {Promise<{ skip: number, cursor?: string }>}
 */
async function placeOf(list, number, cursorAfter) {
  if (number < RANGE) return { skip: number };
  const skip = number % RANGE;
  const cursor = kept.get(`${list} ${number}`) ?? (await cursorAfter(Math.max(0, skip - 1)));
  return cursor && checksumOf(cursor) === Math.floor(number / RANGE) ? { skip, cursor } : { skip: 0 };
}

module.exports = { numberOf, placeOf };
