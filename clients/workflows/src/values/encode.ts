// Turns any value into JSON and annotations.

import { types } from 'node:util';
import {
  type Fields,
  isError,
  isPlain,
  lossOfObject,
  lossOfThrown,
  nameOfError,
  tagOf,
} from './classes.js';
import { type Loss, type Annotation, type Path, TYPED_ARRAYS, describe } from './annotations.js';
import { labelOf, lossOf } from './placeholders.js';

export interface Encoded {
  json: string;
  annotations: Annotation[];
  /** Those that only edition 2 reads. */
  additions?: Annotation[];
  /** Names the first part that could not be stored. A placeholder that is passed on is none. */
  firstLoss?: string;
}

/** With `keepsDates`, it also notes Dates, and `undefined` in lists. */
export function encode(value: unknown, keepsDates: boolean): Encoded {
  try {
    if (isPlain(value, keepsDates)) return { json: JSON.stringify(value), annotations: [] };
    const encoder = new Encoder();
    const json = JSON.stringify(encoder.field({ '': value }, '', []) ?? null);
    const { annotations, additions, firstLoss } = encoder;
    return { json, annotations, additions: keepsDates ? additions : undefined, firstLoss };
  } catch (error) {
    return encodeLoss(lossOfThrown(error));
  }
}

/** For a value of which nothing is stored. */
export function encodeLoss(loss: Loss): Encoded {
  return {
    json: JSON.stringify(labelOf(loss)),
    annotations: [[[], loss.kind, loss.reason]],
    firstLoss: describe([], loss.reason),
  };
}

/** Each method returns what the JSON has at the path. */
class Encoder {
  readonly annotations: Annotation[] = [];
  readonly additions: Annotation[] = [];
  firstLoss?: string;
  /** The objects that enclose the present one, and those with circles. Others may be repeated. */
  readonly #paths = new Map<unknown, Path>();
  #references = 0;

  field(holder: object, key: string | number, path: Path): unknown {
    const [annotationCount, additionCount] = [this.annotations.length, this.additions.length];
    try {
      return this.#original((holder as Fields)[key], String(key), path);
    } catch (error) {
      this.annotations.length = annotationCount;
      this.additions.length = additionCount;
      const loss = lossOfThrown(error);
      const isPassedOn = types.isNativeError(error) && lossOf(error);
      return isPassedOn ? this.#lost(loss, path) : this.#lose(loss, path);
    }
  }

  /** The value as it is before its `toJSON`. */
  #original(value: unknown, key: string, path: Path): unknown {
    const loss = types.isProxy(value) ? lossOf(value) : undefined;
    if (typeof loss?.reason === 'string') return this.#lost(loss, path);
    if (types.isUint8Array(value)) {
      return this.#annotated([path, 'bytes'], Buffer.from(value).toString('base64'));
    }
    if (types.isDate(value) && Number.isNaN(value.getTime())) {
      return this.#lose({ kind: 'lost value', reason: 'an invalid Date' }, path);
    }
    const target = this.#paths.get(value);
    if (target) {
      this.#references++;
      return this.#annotated([path, 'reference', target], '[circular]');
    }
    const toJson = (value as Fields | undefined)?.toJSON;
    const converted: unknown = typeof toJson === 'function' ? toJson.call(value, key) : value;
    if (types.isDate(value) && converted === value.toISOString()) {
      this.additions.push([path, 'Date']);
    }
    if (value === undefined && typeof path.at(-1) === 'number') {
      this.additions.push([path, 'undefined']);
    }
    if (typeof converted !== 'object' || converted === null) return this.#scalar(converted, path);

    const referencesBefore = this.#references;
    this.#paths.set(value, path);
    try {
      return this.#object(converted, path);
    } finally {
      if (this.#references === referencesBefore) this.#paths.delete(value);
    }
  }

  #scalar(value: unknown, path: Path): unknown {
    switch (typeof value) {
      case 'bigint':
        return this.#annotated([path, 'bigint'], String(value));
      case 'number':
        return Number.isFinite(value) ? value : this.#annotated([path, 'number'], String(value));
      case 'function':
        return this.#lose({ kind: 'lost function', reason: 'a function' }, path);
      case 'symbol':
        return this.#lose({ kind: 'lost value', reason: 'a symbol' }, path);
      default:
        return value;
    }
  }

  #object(value: object, path: Path): unknown {
    if (Array.isArray(value)) return this.#elements(value, path);
    if (types.isMap(value)) return this.#annotated([path, 'Map'], this.#elements([...value], path));
    if (types.isSet(value)) return this.#annotated([path, 'Set'], this.#elements([...value], path));
    if (isError(value)) return this.#annotated([path, 'Error'], this.#error(value, path));
    if (types.isArrayBuffer(value)) {
      return this.#annotated([path, 'ArrayBuffer'], Buffer.from(value).toString('base64'));
    }
    if (types.isTypedArray(value) && TYPED_ARRAYS.has(tagOf(value))) {
      return this.#annotated([path, 'typed array', tagOf(value)], this.#elements([...value], path));
    }
    const loss = lossOfObject(value as Fields);
    return loss ? this.#lose(loss, path) : this.#fields(value, Object.keys(value), path);
  }

  #error(error: Error, path: Path): Fields {
    const keys = new Set(['message', 'stack', 'cause', 'errors', 'code', ...Object.keys(error)]);
    keys.delete('name');
    return { name: nameOfError(error), ...this.#fields(error, [...keys], path) };
  }

  #elements(array: unknown[], path: Path): unknown[] {
    return Array.from(array.keys(), (index) => this.field(array, index, [...path, index]));
  }

  #fields(value: object, keys: string[], path: Path): Fields {
    return Object.fromEntries(keys.map((key) => [key, this.field(value, key, [...path, key])]));
  }

  #lose(loss: Loss, path: Path): unknown {
    this.firstLoss ??= describe(path, loss.reason);
    return this.#lost(loss, path);
  }

  #lost(loss: Loss, path: Path): unknown {
    const json = loss.kind === 'lost function' ? undefined : (loss.fields ?? labelOf(loss));
    return this.#annotated([path, loss.kind, loss.reason], json);
  }

  #annotated(annotation: Annotation, json: unknown): unknown {
    this.annotations.push(annotation);
    return json;
  }
}
