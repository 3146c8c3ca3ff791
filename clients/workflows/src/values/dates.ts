// A stored Date is text, although the types of a workflow's parameters may promise a Date.

const MISSING_METHOD = /\.(\w+) is not a function/;
const HINT = 'a Date arrives as text in edition 1 and from other SDKs, so use new Date(value)';

/** Adds the likely cause to the message of an error that misses a method of Date. */
export function withDateHint(message: string): string {
  const method = MISSING_METHOD.exec(message)?.[1] ?? '';
  const isOfDate = method in Date.prototype && !(method in String.prototype);
  return isOfDate && !message.includes(HINT) ? `${message}; ${HINT}` : message;
}
