import type { Key, SearchIndex } from "../keyed-graph.ts";
import { Page } from "./page.ts";

/** A single key is stored as a number, which saves an indirection per seek. */
type Result = Key | readonly Key[];

interface Results {
  /** A sparse array. V8 stores it flat if the integers are dense, as ids often are. */
  readonly byInteger: (Result | undefined)[];
  readonly byText: Map<string, Result>;
}

/** Parses the JSON of a positive integer of up to nine digits. @returns 0 for any other value */
function smallInteger(value: string): number {
  if (value.length > 9) return 0;
  let integer = 0;
  for (let at = 0; at < value.length; at += 1) {
    const digit = value.charCodeAt(at) - 48;
    if (digit < 0 || digit > 9) return 0;
    integer = 10 * integer + digit;
  }
  return integer;
}

/** The results of index seeks, by label, property and value. */
export class SeekPage extends Page {
  readonly #results = new Map<string, Results>();
  /** Saves building the name at each seek. An index's id is no name, since it can be reused. */
  readonly #byIndex = new WeakMap<SearchIndex, Results>();

  static bytesOf(value: string, keys: readonly Key[]): number {
    const valueBytes = smallInteger(value) > 0 ? 0 : 24 + 2 * value.length;
    return 56 + valueBytes + (keys.length === 1 ? 0 : 48 + 8 * keys.length);
  }

  get(index: SearchIndex, value: string): readonly Key[] | undefined {
    const { byInteger, byText } = this.#resultsOf(index);
    const integer = smallInteger(value);
    const found = integer > 0 ? byInteger[integer] : byText.get(value);
    return typeof found === "number" ? [found] : found;
  }

  set(index: SearchIndex, value: string, keys: readonly Key[]): void {
    const { byInteger, byText } = this.#resultsOf(index);
    const integer = smallInteger(value);
    const result = keys.length === 1 ? (keys[0] as Key) : keys;
    if (integer > 0) byInteger[integer] = result;
    else byText.set(value, result);
  }

  #resultsOf(index: SearchIndex): Results {
    let results = this.#byIndex.get(index);
    if (results === undefined) {
      const name = `${index.label}\0${index.properties[0]}`;
      results = this.#results.get(name) ?? { byInteger: [], byText: new Map() };
      this.#results.set(name, results);
      this.#byIndex.set(index, results);
    }
    return results;
  }
}
