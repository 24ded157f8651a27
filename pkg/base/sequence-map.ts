const PAGE_KEYS = 64;

interface Page<Value> {
  readonly first: number;
  readonly values: (Value | undefined)[];
  size: number;
}

/**
 * A map whose keys are sequence numbers, such as those of calls in flight. Consecutive keys share an
 * array, so a batch costs a few hash lookups instead of several for each of its keys.
 */
export class SequenceMap<Value extends NonNullable<unknown>> {
  readonly #pages = new Map<number, Page<Value>>();
  /** The page that was used last. No other page may be empty. */
  #current: Page<Value> = this.#addPage(0);
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: number): Value | undefined {
    const page = this.#pageOf(key);
    return page.values[key - page.first];
  }

  set(key: number, value: Value): void {
    const page = this.#pageOf(key);
    if (page.values[key - page.first] === undefined) {
      page.size += 1;
      this.#size += 1;
    }
    page.values[key - page.first] = value;
  }

  /** Deletes the entry. @returns its value */
  take(key: number): Value | undefined {
    const page = this.#pageOf(key);
    const value = page.values[key - page.first];
    if (value === undefined) return undefined;
    page.values[key - page.first] = undefined;
    page.size -= 1;
    this.#size -= 1;
    return value;
  }

  /** A copy of the current values, in the order of their keys. */
  values(): Value[] {
    const all: Value[] = [];
    for (const { values } of [...this.#pages.values()].sort((a, b) => a.first - b.first))
      for (const value of values) if (value !== undefined) all.push(value);
    return all;
  }

  #pageOf(key: number): Page<Value> {
    const current = this.#current;
    if (key >= current.first && key < current.first + PAGE_KEYS) return current;
    if (current.size === 0) this.#pages.delete(current.first);
    const first = Math.floor(key / PAGE_KEYS) * PAGE_KEYS;
    this.#current = this.#pages.get(first) ?? this.#addPage(first);
    return this.#current;
  }

  #addPage(first: number): Page<Value> {
    const page = { first, values: new Array<Value | undefined>(PAGE_KEYS), size: 0 };
    this.#pages.set(first, page);
    return page;
  }
}
