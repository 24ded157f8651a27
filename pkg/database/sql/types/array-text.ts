import { SqlError, unsupported } from "../errors.ts";
import {
  type Cell,
  DIMENSIONS_MAX,
  dimensionsOf,
  elementsOf,
  type Item,
  isList,
  isRectangular,
  mapElements,
  tooManyDimensions,
} from "./arrays.ts";

/** Formats an array literal, such as `{1,NULL,"a b"}`. */
export function arrayText(
  items: readonly Item[],
  format: (cell: Exclude<Cell, null>) => string,
): string {
  const write = (item: Item): string => {
    if (item === null) return "NULL";
    if (isList(item)) return arrayText(item, format);
    const text = format(item);
    const isPlain = text !== "" && !/[ \t-\r{},"\\]/.test(text) && text.toUpperCase() !== "NULL";
    return isPlain ? text : `"${text.replace(/(["\\])/g, "\\$1")}"`;
  };
  return `{${items.map(write).join(",")}}`;
}

const BOUNDS = /^\s*((?:\[[+-]?\d+(?::[+-]?\d+)?\]\s*)+)=/;
const isSpace = (char: string | undefined): boolean =>
  char === " " || (char !== undefined && char >= "\t" && char <= "\r");

/** Splits an array literal into the strings of its elements. */
class ArrayLiteral {
  readonly #text: string;
  #at: number;

  constructor(text: string, start: number) {
    this.#text = text;
    this.#at = start;
  }

  all(): readonly Item[] {
    if (this.#peek() !== "{") throw malformed(this.#text);
    const items = this.#items(1);
    if (this.#peek() !== undefined || !isRectangular(items)) throw malformed(this.#text);
    if (items.length > 0 && elementsOf(items).length === 0) throw malformed(this.#text);
    return items;
  }

  #items(depth: number): readonly Item[] {
    if (depth > DIMENSIONS_MAX) throw tooManyDimensions();
    const items: Item[] = [];
    this.#at += 1;
    let next = this.#peek();
    while (next !== "}") {
      if (items.length > 0) {
        if (next !== ",") throw malformed(this.#text);
        this.#at += 1;
      }
      items.push(this.#peek() === "{" ? this.#items(depth + 1) : this.#element());
      next = this.#peek();
    }
    this.#at += 1;
    return items;
  }

  #element(): string | null {
    const text = this.#text;
    const isQuoted = text[this.#at] === '"';
    const start = this.#at + (isQuoted ? 1 : 0);
    let end = start;
    for (this.#at = start; ; this.#at += 1) {
      const char = text[this.#at];
      if (isQuoted ? char === '"' : char === "," || char === "}") break;
      if (char === undefined || (!isQuoted && (char === '"' || char === "{")))
        throw malformed(text);
      if (char === "\\") this.#at += 1;
      if (isQuoted || !isSpace(char)) end = this.#at + 1;
    }
    const source = text.slice(start, end);
    if (isQuoted) this.#at += 1;
    else if (source === "") throw malformed(text);
    else if (source.toUpperCase() === "NULL") return null;
    return source.replace(/\\([\s\S])/g, "$1");
  }

  #peek(): string | undefined {
    while (isSpace(this.#text[this.#at])) this.#at += 1;
    return this.#text[this.#at];
  }
}

const malformed = (text: string): SqlError =>
  new SqlError("22P02", `malformed array literal: "${text}"`);

export const lowerBoundUnsupported = (): SqlError =>
  unsupported("An array with a lower bound other than 1");

/** @throws SqlError `22P02` if the string is not an array literal */
export function parseArray(text: string, parse: (element: string) => Cell): readonly Item[] {
  const [prefix = "", bounds] = BOUNDS.exec(text) ?? [];
  const items = new ArrayLiteral(text, prefix.length).all();
  if (bounds !== undefined) {
    const pairs = [...bounds.matchAll(/\[(?:([+-]?\d+):)?([+-]?\d+)\]/g)];
    if (pairs.some(([, lower = "1"]) => Number(lower) !== 1)) throw lowerBoundUnsupported();
    if (pairs.map((pair) => Number(pair[2])).join() !== dimensionsOf(items).join())
      throw malformed(text);
  }
  return mapElements(items, (element) => (element === null ? null : parse(element as string)));
}
