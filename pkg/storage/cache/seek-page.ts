import type { Key, SearchIndex } from "../keyed-graph.js";
import { Page } from "./page.js";

/** Small integers and single keys are stored as numbers, which saves two indirections per seek. */
type Results = Map<string | number, Key | readonly Key[]>;

const SMALL_INTEGER = /^[1-9]\d{0,8}$/;
const compact = (value: string): string | number => (SMALL_INTEGER.test(value) ? +value : value);

/** The results of index seeks, by label, property and value. */
export class SeekPage extends Page {
  readonly #results = new Map<string, Results>();
  /** Saves building the name at each seek. An index's id is no name, since it can be reused. */
  readonly #byIndex = new WeakMap<SearchIndex, Results>();

  static bytesOf(value: string, keys: readonly Key[]): number {
    const valueBytes = SMALL_INTEGER.test(value) ? 0 : 24 + 2 * value.length;
    return 56 + valueBytes + (keys.length === 1 ? 0 : 48 + 8 * keys.length);
  }

  get(index: SearchIndex, value: string): readonly Key[] | undefined {
    const found = this.#resultsOf(index).get(compact(value));
    return typeof found === "number" ? [found] : found;
  }

  set(index: SearchIndex, value: string, keys: readonly Key[]): void {
    this.#resultsOf(index).set(compact(value), keys.length === 1 ? (keys[0] as Key) : keys);
  }

  #resultsOf(index: SearchIndex): Results {
    let results = this.#byIndex.get(index);
    if (results === undefined) {
      const name = `${index.label}\0${index.properties[0]}`;
      results = this.#results.get(name) ?? new Map();
      this.#results.set(name, results);
      this.#byIndex.set(index, results);
    }
    return results;
  }
}
