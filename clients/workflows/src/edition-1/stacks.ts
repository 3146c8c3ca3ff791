// Tells a loop from a `catch` or `finally` by the stacks of two calls. A handler of an error always
// stands after the call that has failed, so code that comes back to that call is in a loop.

import type { Method } from '../run/rules.js';

interface Frame {
  /** Identifies the function. */
  readonly owner: string;
  /** Bun does not tell the anonymous functions of a file apart. */
  readonly isAmbiguous: boolean;
  /** It grows through the function's text. */
  readonly position: number;
  /** No stack has shown its caller, as when it awaits something before its first call. */
  isOrphan?: boolean;
}

/** In each list, the outermost frame comes first. */
export interface Stack {
  /** The functions that are running. */
  readonly running: readonly Frame[];
  /** The functions that await them, each at its `await`. The engine cannot always tell. */
  readonly awaiting: readonly Frame[];
  /** The running functions, and before them those that have led to them in earlier turns. */
  readonly path: readonly Frame[];
}

const FRAMES_MAX = 50;
const COLUMNS_MAX = 2 ** 28;

/** `previous` is the stack of the call whose end has caused this turn. */
export function captureStack(method: Method, previous?: Stack): Stack {
  const sites = withoutAwaiter(callSites(method)).filter(isOfProgram).reverse();
  const running = sites.filter((site) => !site.isAsync()).map(toFrame);
  const awaiting = sites.filter((site) => site.isAsync()).map(toFrame);
  const before = previous?.path ?? [];
  const [resumed] = running;
  const depth = resumed ? depthOf(resumed, before) : -1;
  if (resumed) resumed.isOrphan = depth < 0 || before[depth]?.isOrphan;
  const callers = depth < 0 ? before : before.slice(0, depth);
  return { running, awaiting, path: [...callers.slice(-FRAMES_MAX), ...running] };
}

/** Where the path has the function of this frame, or -1. */
function depthOf({ owner, position, isAmbiguous }: Frame, path: readonly Frame[]): number {
  const distance = (frame: Frame): number => Math.abs(frame.position - position);
  const candidates = path.filter((frame) => frame.owner === owner).reverse();
  if (isAmbiguous) candidates.sort((a, b) => distance(a) - distance(b));
  return candidates[0] ? path.indexOf(candidates[0]) : -1;
}

/** Whether the code has come back to the rejected call, or to a place before it. */
export function goesBack(rejected: Stack, next: Stack): boolean {
  const [resumed] = next.running;
  if (!resumed) return false;
  if (lastEntry(next) > 0 && hasSameCaller(rejected, next)) return true;
  // The same `finally` runs once for each level of a nested helper.
  if (levelsOf(resumed, next) < levelsOf(resumed, rejected)) return false;
  if (resumed.isOrphan && next.awaiting.some((frame) => awaitsLater(rejected, frame))) return false;
  for (const [depth, frame] of next.path.entries()) {
    const before = rejected.path[depth];
    if (before?.owner !== frame.owner) return false;
    if (frame.position !== before.position) return frame.position < before.position;
  }
  return true;
}

/** Whether a function that has led to the rejected call goes on behind it. */
export function hasMovedOn(rejected: Stack, next: Stack): boolean {
  const [resumed] = next.running;
  if (!resumed || resumed.isAmbiguous || lastEntry(next) > 0) return false;
  const before = rejected.path.findLast(({ owner }) => owner === resumed.owner);
  return before !== undefined && before.position < resumed.position;
}

/** Where the resumed function has called itself, as a pool does for its next task. Otherwise 0. */
function lastEntry({ running }: Stack): number {
  const [resumed] = running;
  if (!resumed || resumed.isAmbiguous) return 0;
  return running.findLastIndex(({ owner }) => owner === resumed.owner);
}

/** Whether the rejected call has also come through this call of the resumed function. */
function hasSameCaller(rejected: Stack, { path, running }: Stack): boolean {
  const caller = path.at(-running.length - 1);
  return !caller || placeOf(rejected).includes(textOf([caller]));
}

/** How many calls of this function are under way. */
function levelsOf({ owner, isAmbiguous }: Frame, { awaiting, running }: Stack): number {
  return isAmbiguous ? 0 : [...awaiting, ...running].filter((it) => it.owner === owner).length;
}

/** Whether a caller has moved on, so that the running functions may have been called anew. */
function awaitsLater(rejected: Stack, { owner, position }: Frame): boolean {
  const frames = [...rejected.path, ...rejected.awaiting].filter((frame) => frame.owner === owner);
  return frames.every((frame) => frame.position < position);
}

/** It is the same for all calls from the same place. */
export function placeOf({ path }: Stack): string {
  return textOf(path);
}

/** The end of the place, which does not depend on how the code has got to the resumed function. */
export function innerPlaceOf(stack: Stack): string {
  return textOf(stack.running.slice(lastEntry(stack)));
}

function textOf(frames: readonly Frame[]): string {
  return frames.map(({ owner, position }) => `${owner} ${position}\n`).join('');
}

/** A compiler for ES2016 turns an async function into a generator, which a helper resumes. */
function withoutAwaiter(sites: NodeJS.CallSite[]): NodeJS.CallSite[] {
  const outermost = sites.findLastIndex((site) => isOfProgram(site) && !site.isAsync());
  const callee = sites[outermost - 1];
  if (!callee || isOfProgram(callee)) return sites;
  const isAwaiter = ['next', 'throw'].includes(callee.getFunctionName() ?? '');
  return isAwaiter ? sites.filter((_, index) => index !== outermost) : sites;
}

function callSites(method: Method): NodeJS.CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  const holder: { stack?: unknown } = new Error();
  try {
    Error.stackTraceLimit = FRAMES_MAX;
    Error.prepareStackTrace = (_, sites) => sites;
    Error.captureStackTrace(holder, method);
    return Array.isArray(holder.stack) ? holder.stack : [];
  } finally {
    Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  }
}

function isOfProgram(site: NodeJS.CallSite): boolean {
  const file = site.getFileName();
  const isOfEngine = site.isNative() || file === 'native' || file?.startsWith('node:');
  return Boolean(site.getLineNumber()) && !isOfEngine;
}

function toFrame(site: NodeJS.CallSite): Frame {
  const line = site.getLineNumber() ?? 0;
  const column = site.getColumnNumber() ?? 0;
  const start = `${site.getEnclosingLineNumber?.()}:${site.getEnclosingColumnNumber?.()}`;
  return {
    owner: `${site.getFileName()}:${start} ${site.getFunctionName()}`,
    isAmbiguous: !site.getEnclosingLineNumber && !site.getFunctionName(),
    position: line * COLUMNS_MAX + column,
  };
}
