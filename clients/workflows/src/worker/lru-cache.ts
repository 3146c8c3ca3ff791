// A map that drops its least recently used entries when it has too many, or too many bytes.

export class LruCache<Value> {
  readonly #entries = new Map<string, { value: Value; bytes: number }>();
  #bytes = 0;

  constructor(
    private readonly countMax: number,
    private readonly bytesMax = Infinity,
  ) {}

  get(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    if (!entry) return undefined;
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    return entry.value;
  }

  /** Returns false if the value alone is too large. */
  set(key: string, value: Value, bytes = 0): boolean {
    this.take(key);
    if (bytes > this.bytesMax) return false;
    this.#entries.set(key, { value, bytes });
    this.#bytes += bytes;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.countMax && this.#bytes <= this.bytesMax) break;
      this.take(oldest);
    }
    return true;
  }

  /** Removes the entry, and returns its value. */
  take(key: string): Value | undefined {
    const entry = this.#entries.get(key);
    if (!entry) return undefined;
    this.#entries.delete(key);
    this.#bytes -= entry.bytes;
    return entry.value;
  }

  clear(): void {
    this.#entries.clear();
    this.#bytes = 0;
  }
}
