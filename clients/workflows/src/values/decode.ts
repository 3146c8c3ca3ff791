// Makes a value of its JSON and its annotations.

import type { Fields } from './classes.js';
import {
  type Loss,
  type Annotation,
  type Path,
  TYPED_ARRAYS,
  describe,
  setField,
} from './annotations.js';
import { placeholder, throwingGetter } from './placeholders.js';

const HIDDEN_IN_ERRORS = ['name', 'message', 'stack', 'cause'];

/** A place in the JSON, and what it had before any annotation was applied. */
interface Slot {
  holder: Fields;
  key: string | number;
  json: unknown;
}

/** An object's annotation follows those of its parts. `what` names the value in errors. */
export function decode(json: unknown, annotations: readonly Annotation[], what: string): unknown {
  const root = [json];
  const parts = annotations.map((annotation) => ({
    annotation,
    slot: slotAt(root, annotation[0]),
    target: annotation[1] === 'reference' ? slotAt(root, annotation[2]) : undefined,
  }));
  for (const { annotation, slot } of parts) restore(slot, annotation, what);
  for (const { slot, target } of parts) {
    if (target) setField(slot.holder, slot.key, ownField(target.holder, target.key));
  }
  // A collection may contain itself, so it is filled last.
  for (const { annotation, slot } of parts) fill(slot, annotation);
  return root[0];
}

function slotAt(root: unknown[], path: Path): Slot {
  let slot: Slot = { holder: root as unknown as Fields, key: 0, json: root[0] };
  for (const key of path) {
    const holder = slot.json as Fields;
    slot = { holder, key, json: ownField(holder, key) };
  }
  return slot;
}

/** Annotations come from outside, so their paths must not lead into prototypes. */
function ownField(holder: object, key: string | number): unknown {
  return Object.getOwnPropertyDescriptor(holder, key)?.value;
}

function restore(slot: Slot, annotation: Annotation, what: string): void {
  const [path, kind, reason] = annotation;
  if (kind === 'lost function' || kind === 'lost object' || kind === 'lost value') {
    const message =
      `the code uses a part of ${what} that could not be stored: ${describe(path, reason)}; ` +
      'return the data that you need instead';
    const fields = typeof slot.json === 'object' ? (slot.json as Fields) : undefined;
    markLost(slot, { kind, reason, fields }, message);
  } else if (kind !== 'reference') {
    setField(slot.holder, slot.key, revive(slot.json, annotation));
  }
}

function markLost({ holder, key }: Slot, loss: Loss, message: string): void {
  if (Array.isArray(holder) || loss.kind === 'lost object') {
    setField(holder, key, placeholder(loss, message));
  } else if (loss.kind === 'lost function') {
    // Like a method, it is no part of the data.
    setField(holder, key, placeholder(loss, message), false);
  } else {
    const set = (value: unknown): void => setField(holder, key, value);
    Object.defineProperty(holder, key, { get: throwingGetter(loss, message), set });
  }
}

function revive(json: unknown, [, kind, detail]: Annotation): unknown {
  const typedArray = kind === 'typed array' && TYPED_ARRAYS.get(detail);
  if (typedArray) return typedArray.from([...(json as never[])]);
  switch (kind) {
    case 'Date':
      return new Date(String(json));
    case 'undefined':
      return undefined;
    case 'bigint':
      return BigInt(String(json));
    case 'number':
      return Number(json);
    case 'bytes':
      return Buffer.from(String(json), 'base64');
    case 'ArrayBuffer':
      return new Uint8Array(Buffer.from(String(json), 'base64')).buffer;
    case 'Map':
      return new Map();
    case 'Set':
      return new Set();
    case 'Error':
      // The stack of this place would differ at a replay.
      return Object.assign(new Error(), { stack: undefined });
    default:
      throw new RangeError(`it has a part of the kind "${kind}"; upgrade steadfast-workflows`);
  }
}

function fill({ holder, key, json }: Slot, [, kind]: Annotation): void {
  if (kind === 'Map') {
    const map = holder[key] as Map<unknown, unknown>;
    for (const [name, value] of json as unknown[][]) map.set(name, value);
  } else if (kind === 'Set') {
    const set = holder[key] as Set<unknown>;
    for (const element of json as unknown[]) set.add(element);
  } else if (kind === 'Error') {
    for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(json))) {
      if (HIDDEN_IN_ERRORS.includes(name)) field.enumerable = false;
      Object.defineProperty(holder[key], name, field);
    }
  }
}
