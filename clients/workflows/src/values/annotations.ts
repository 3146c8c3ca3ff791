// A value is stored as plain JSON, which every SDK can read. Annotations say what JSON lacks.
// Histories have these annotations, so each kind keeps its meaning for ever.

/** The keys that lead from the root of the JSON to a part of it. */
export type Path = (string | number)[];

export type Annotation =
  /** The JSON has a text: the digits, "NaN" or the like, or base64. */
  | [path: Path, kind: 'bigint' | 'number' | 'bytes' | 'ArrayBuffer']
  /** Those of edition 2. The JSON has a text, or null. */
  | [path: Path, kind: 'Date' | 'undefined']
  /** The JSON has the entries, the elements or the fields. */
  | [path: Path, kind: 'Map' | 'Set' | 'Error']
  | [path: Path, kind: 'typed array', type: string]
  /** The same object as at the other path. */
  | [path: Path, kind: 'reference', target: Path]
  | [path: Path, kind: Loss['kind'], reason: string];

/** A part of a value that cannot be stored. */
export interface Loss {
  kind: 'lost function' | 'lost object' | 'lost value';
  /** It follows "is" in a sentence, as in "is a function". */
  reason: string;
  /** Those fields of a lost object that are stored all the same. */
  fields?: Record<string, unknown>;
}

export const TYPED_ARRAYS = new Map<string, { from(elements: never[]): unknown }>(
  Object.entries({
    Int8Array,
    Uint8ClampedArray,
    Int16Array,
    Uint16Array,
    Int32Array,
    Uint32Array,
    Float32Array,
    Float64Array,
    BigInt64Array,
    BigUint64Array,
  }),
);

export function describe(path: Path, reason: string): string {
  return path.length === 0 ? `it is ${reason}` : `its field "${path.join('.')}" is ${reason}`;
}

/** Unlike an assignment, this calls no setter, such as that of `__proto__`. */
export function setField(
  holder: object,
  key: PropertyKey,
  value: unknown,
  enumerable = true,
): void {
  Object.defineProperty(holder, key, { value, enumerable, writable: true, configurable: true });
}
