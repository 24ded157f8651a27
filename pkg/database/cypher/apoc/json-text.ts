/** JSON as APOC reads and writes it. INTEGER and FLOAT stay distinct, and keep all their digits. */

import {
  EdgeValue,
  float,
  integer,
  isList,
  isMap,
  kindOf,
  NodeValue,
  PathValue,
  PointValue,
  type Value,
} from "../../../storage/values/index.ts";
import type { ExecutionState } from "../executor/state.ts";
import { badArgument } from "./config.ts";
import { mapOf } from "./define.ts";
import { elementsOf, textOf } from "./value-text.ts";
import { endsOf } from "./virtual.ts";

const SPACE = /(?:\s+|\/\/.*|\/\*[\s\S]*?\*\/)*/y;
const WORD = /[\p{L}\d_$@#*+.-]+/uy;
const NUMBER = /^-?(?:0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?$/;
const ESCAPES: Readonly<Record<string, string>> = { b: "\b", f: "\f", n: "\n", r: "\r", t: "\t" };
const CONSTANTS: ReadonlyMap<string, Value> = new Map<string, Value>([
  ["null", null],
  ["true", true],
  ["false", false],
  ...[Number.NaN, Infinity, -Infinity].map((value) => [String(value), value] as const),
]);

/** A generous estimate of the memory of parsed JSON. */
const BYTES_PER_CHARACTER = 16;

/** Also accepts comments, single quotes, unquoted keys, NaN and Infinity. */
class JsonReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  document(): Value {
    const value = this.#value();
    return this.#peek() === undefined ? value : this.#fail("the end");
  }

  #value(): Value {
    if (this.#accept("[")) return this.#items("]", () => this.#value());
    if (this.#accept("{")) return new Map(this.#items("}", () => this.#member()));
    const text = this.#string();
    if (text !== undefined) return text;
    const word = this.#match(WORD);
    if (CONSTANTS.has(word)) return CONSTANTS.get(word) as Value;
    const [number, fraction, exponent] = NUMBER.exec(word) ?? [];
    if (number !== undefined)
      return (fraction ?? exponent) ? float(Number(word)) : integer(BigInt(word));
    this.#at -= word.length;
    return this.#fail("a value");
  }

  #member(): readonly [string, Value] {
    const key = this.#string() ?? (this.#match(WORD) || this.#fail("a key"));
    return this.#accept(":") ? [key, this.#value()] : this.#fail("a colon");
  }

  #items<T>(end: string, read: () => T): T[] {
    const items: T[] = [];
    if (this.#accept(end)) return items;
    do items.push(read());
    while (this.#accept(","));
    return this.#accept(end) ? items : this.#fail(`a comma or ${end}`);
  }

  #string(): string | undefined {
    const text = this.#text;
    const quote = this.#peek();
    if (quote !== '"' && quote !== "'") return undefined;
    const start = this.#at + 1;
    for (this.#at = start; text[this.#at] !== quote; this.#at += text[this.#at] === "\\" ? 2 : 1)
      if (this.#at >= text.length) this.#fail("a closing quote");
    return text
      .slice(start, this.#at++)
      .replace(/\\(?:u([\da-fA-F]{4})|(.))/gs, (_, hex, letter) => {
        if (letter === "u") this.#fail("four hexadecimal digits after each \\u");
        return hex ? String.fromCharCode(Number.parseInt(hex, 16)) : (ESCAPES[letter] ?? letter);
      });
  }

  #match(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #peek(): string | undefined {
    this.#match(SPACE);
    return this.#text[this.#at];
  }

  #accept(symbol: string): boolean {
    const isNext = this.#peek() === symbol;
    if (isNext) this.#at += 1;
    return isNext;
  }

  #fail(expected: string): never {
    throw badArgument(`Invalid JSON at offset ${this.#at}: expected ${expected}`);
  }
}

export function readJson(text: string, run: ExecutionState): Value {
  run.memory.check(BYTES_PER_CHARACTER * text.length);
  return new JsonReader(text).document();
}

function entityFields(handle: NodeValue | EdgeValue, run: ExecutionState): Value {
  const entity = run.graph.living(handle);
  const { id, properties } = entity;
  const rest = properties.size === 0 ? {} : { properties };
  if (entity instanceof NodeValue) {
    const labels = entity.labels.length === 0 ? {} : { labels: [...entity.labels].sort() };
    return mapOf({ id, type: "node", ...labels, ...rest });
  }
  const [start, end] = endsOf(entity, run);
  return mapOf({ id, type: "relationship", label: entity.type, start, end, ...rest });
}

export function writeJson(root: Value, run: ExecutionState): string {
  let length = 0;
  function write(value: Value): string {
    run.step();
    if (isList(value)) return `[${value.map(write).join(",")}]`;
    if (isMap(value))
      return `{${[...value].map(([key, item]) => `${write(key)}:${write(item)}`).join(",")}}`;
    if (value instanceof NodeValue || value instanceof EdgeValue)
      return write(entityFields(value, run));
    if (value instanceof PathValue) return write(elementsOf(value));
    if (value instanceof Uint8Array) return write([...value]);
    if (value instanceof PointValue) {
      const [x = null, y = null, z = null] = [value.x, value.y, value.z].map((one) =>
        one === null ? null : float(one),
      );
      const fields = value.system.geographic
        ? { latitude: y, longitude: x, height: z }
        : { x, y, z };
      return write(mapOf({ crs: value.system.name, ...fields }));
    }
    const text = textOf(value);
    length += text.length + 1;
    run.memory.check(2 * length);
    const isBare =
      ["null", "boolean", "integer", "float"].includes(kindOf(value)) && !/NaN|Inf/.test(text);
    return isBare ? text : JSON.stringify(text);
  }
  return write(root);
}
