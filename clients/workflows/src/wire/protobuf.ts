// As much of Protocol Buffers as the messages in messages.ts need. A reader skips the fields that
// it does not know.

const VARINT = 0;
const FIXED_64 = 1;
const SIZED = 2;
const FIXED_32 = 5;

/** Bytes, each as a character of Latin-1. Strings are cheaper to join than buffers. */
export type Wire = string;

function varint(value: number): Wire {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode((value % 128) + 128) + varint(Math.floor(value / 128));
}

const tag = (field: number, wireType: number): Wire => varint(field * 8 + wireType);
const sized = (field: number, content: Wire): Wire =>
  tag(field, SIZED) + varint(content.length) + content;

class Reader {
  constructor(
    readonly buffer: Buffer,
    public at = 0,
  ) {}

  varint(): number {
    for (let value = 0, scale = 1; ; scale *= 128) {
      const byte = this.buffer[this.pass(1)] ?? 0;
      value += (byte % 128) * scale;
      if (byte < 128) return value;
    }
  }

  /** Moves on by this many bytes, and returns where they begin. */
  pass(count: number): number {
    this.at += count;
    if (this.at > this.buffer.length) throw new RangeError('a message of the server is cut short');
    return this.at - count;
  }

  /** Moves past these bytes, if they come next. */
  skipIf(expected: Wire): boolean {
    for (let index = 0; index < expected.length; index++) {
      if (this.buffer[this.at + index] !== expected.charCodeAt(index)) return false;
    }
    this.at += expected.length;
    return true;
  }

  skip(wireType: number): void {
    if (wireType === VARINT) this.varint();
    else if (wireType === SIZED) this.pass(this.varint());
    else this.pass(wireType === FIXED_32 ? 4 : 8);
  }
}

export interface Type<T> {
  write(field: number, value: T): Wire;
  /** `earlier` is what the field has had so far. */
  read(reader: Reader, earlier?: T): T;
}

export interface Message<T> extends Type<T> {
  encode(value: T): Wire;
  decode(buffer: Buffer): T;
}

type Fields = Record<string, readonly [number, Type<unknown>]>;
export type Of<T> = T extends Type<infer Value> ? Value : never;
type Values<F extends Fields> = { -readonly [Name in keyof F]?: Of<F[Name][1]> };

/** Any integer or enumeration that is not negative. */
export const int: Type<number> = {
  write: (field, value) => tag(field, VARINT) + varint(value),
  read: (reader) => reader.varint(),
};
export const packedInts: Type<number[]> = {
  write: (field, values) => sized(field, values.map((value) => varint(value)).join('')),
  read(reader, values = []) {
    const end = reader.varint() + reader.at;
    while (reader.at < end) values.push(reader.varint());
    return values;
  },
};
export const bool: Type<boolean> = converted(() => int, Number, Boolean);
export const double: Type<number> = {
  write(field, value) {
    const buffer = Buffer.alloc(8);
    buffer.writeDoubleLE(value);
    return tag(field, FIXED_64) + buffer.toString('latin1');
  },
  read: (reader) => reader.buffer.readDoubleLE(reader.pass(8)),
};
/** The bytes in a larger message are copied, so that a value does not keep it all in memory. */
const SHARED_MAX = 256 << 10;
export const bytes: Type<Buffer> = {
  write: (field, value) => sized(field, value.toString('latin1')),
  read(reader) {
    const value = reader.buffer.subarray(reader.pass(reader.varint()), reader.at);
    return reader.buffer.length > SHARED_MAX ? Buffer.from(value) : value;
  },
};
/** A message that is encoded already. */
export const encoded: Type<Wire> = {
  write: sized,
  read: (reader) => bytes.read(reader).toString('latin1'),
};
export const string: Type<string> = {
  write: (field, value) =>
    /[^ -~]/.test(value) ? bytes.write(field, Buffer.from(value)) : sized(field, value),
  read: (reader) => reader.buffer.toString('utf8', reader.pass(reader.varint()), reader.at),
};

export function message<const F extends Fields>(fields: F): Message<Values<F>> {
  const byName = new Map(Object.entries(fields));
  const byNumber: ({ name: string; type: Type<unknown> } | undefined)[] = [];
  for (const [name, [number, type]] of byName) byNumber[number] = { name, type };
  const encode = (values: Record<string, unknown>): Wire => {
    let wire = '';
    // Most messages have few of their fields, and looking for a missing property is slow.
    for (const name in values) {
      const field = byName.get(name);
      const value = values[name];
      if (field && value !== undefined) wire += field[1].write(field[0], value);
    }
    return wire;
  };
  const readFields = (reader: Reader, size: number): Values<F> => {
    const values: Record<string, unknown> = {};
    for (const end = reader.at + size; reader.at < end;) {
      const key = reader.varint();
      const field = byNumber[key >>> 3];
      if (field) values[field.name] = field.type.read(reader, values[field.name]);
      else reader.skip(key & 7);
    }
    return values as Values<F>;
  };
  return {
    encode,
    decode: (buffer) => readFields(new Reader(buffer), buffer.length),
    write: (field, values) => sized(field, encode(values)),
    read: (reader) => readFields(reader, reader.varint()),
  };
}

export function repeated<T>(type: Type<T>): Type<T[]> {
  return {
    write: (field, values) => values.reduce((wire, value) => wire + type.write(field, value), ''),
    read(reader, values = []) {
      values.push(type.read(reader));
      return values;
    },
  };
}

export function map<T>(type: Type<T>): Type<Record<string, T | undefined>> {
  const entry = message({ key: [1, string], value: [2, type as Type<unknown>] });
  return {
    write(field, values) {
      let wire = '';
      for (const key of Object.keys(values)) {
        wire += entry.write(field, { key, value: values[key] });
      }
      return wire;
    },
    read(reader, values = {}) {
      const { key = '', value } = entry.read(reader);
      if (key !== '__proto__') values[key] = value as T;
      return values;
    },
  };
}

/** A type that has a handier form in this package than on the wire. */
export function converted<Sent, T>(
  type: () => Type<Sent>,
  toSent: (value: T) => Sent,
  fromSent: (sent: Sent) => T,
): Type<T> {
  return {
    write: (field, value) => type().write(field, toSent(value)),
    read: (reader) => fromSent(type().read(reader)),
  };
}

/**
 * A map that is mostly `usual`, which has one entry. That is encoded once, and recognised by its
 * bytes.
 */
export function mapWithUsual<T>(
  type: Type<T>,
  usual: Record<string, T>,
): Type<Record<string, T | undefined>> {
  const any = map(type);
  // The tag of the field 1 has one byte.
  const entry = Buffer.from(any.write(1, usual), 'latin1').toString('latin1', 1);
  return {
    write: (field, values) =>
      values === usual ? tag(field, SIZED) + entry : any.write(field, values),
    read(reader, values) {
      if (!values && reader.skipIf(entry)) return usual;
      return any.read(reader, values === usual ? { ...usual } : values);
    },
  };
}
