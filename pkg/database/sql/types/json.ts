/**
 * `json` and `jsonb` values are JSON text in SQLite. They are never passed through JavaScript's
 * numbers, so every digit is kept.
 */
import { SqlError } from "../errors.ts";
import { invalidInput } from "./numbers.ts";
import { numericText, parseNumeric, SCALE_MAX } from "./numeric.ts";

/** A number of a `jsonb` value, in the text form of `numeric`. */
export class JsonNumber {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

export type JsonObject = ReadonlyMap<string, Json>;
export type Json = null | boolean | string | JsonNumber | readonly Json[] | JsonObject;

export const isJsonObject = (value: Json | undefined): value is JsonObject => value instanceof Map;
export const isJsonArray = (value: Json | undefined): value is readonly Json[] =>
  Array.isArray(value);

/** Keeps the recursive functions on a value within the stack. */
const DEPTH_MAX = 1_000;
/** `jsonb` writes exponents out, which turns 8 characters into as many as 131,072. */
const EXPANDED_CHARS_MAX = 2 ** 24;

const SCALAR_END = /[\s,\]}]|$/g;

/** Reads text that is known to be valid JSON. */
class JsonReader {
  readonly #text: string;
  #at = 0;
  #expandedChars = 0;

  constructor(text: string) {
    this.#text = text;
  }

  value(depth: number): Json {
    if (depth > DEPTH_MAX)
      throw new SqlError("54001", `JSON is nested more than ${DEPTH_MAX} levels deep`);
    const first = this.#peek();
    if (first === '"') return this.#string();
    if (first === "[") return this.members(() => this.value(depth + 1)).map(([, item]) => item);
    if (first === "{") return new Map(this.members(() => this.value(depth + 1)));
    const token = this.#scalar();
    if (first === "n") return null;
    return first === "t" || first === "f" ? first === "t" : this.#number(token);
  }

  /** The members of the object or array at the current position. An array's keys are empty. */
  members<T>(read: () => T): [key: string, value: T][] {
    const isObject = this.#peek() === "{";
    const members: [string, T][] = [];
    this.#at += 1;
    for (let next = this.#peek(); next !== "]" && next !== "}"; next = this.#peek()) {
      if (next === ",") this.#at += 1;
      members.push([isObject ? this.#key() : "", read()]);
    }
    this.#at += 1;
    return members;
  }

  /** The source text of the next value. */
  source(): string {
    this.#peek();
    const start = this.#at;
    let depth = 0;
    do {
      const next = this.#peek();
      if (next === '"') this.#skipString();
      else if (!"[]{},:".includes(next)) this.#scalar();
      else {
        if (next === "[" || next === "{") depth += 1;
        if (next === "]" || next === "}") depth -= 1;
        this.#at += 1;
      }
    } while (depth > 0);
    return this.#text.slice(start, this.#at);
  }

  #peek(): string {
    while (this.#text.charCodeAt(this.#at) <= 32) this.#at += 1;
    const next = this.#text[this.#at];
    if (next === undefined) throw invalidJson(this.#text);
    return next;
  }

  #key(): string {
    this.#peek();
    const key = this.#string();
    this.#peek();
    this.#at += 1;
    return key;
  }

  #scalar(): string {
    const start = this.#at;
    SCALAR_END.lastIndex = start + 1;
    this.#at = SCALAR_END.exec(this.#text)?.index ?? this.#text.length;
    return this.#text.slice(start, this.#at);
  }

  #skipString(): void {
    const text = this.#text;
    for (let isEscaped = true; isEscaped;) {
      this.#at = text.indexOf('"', this.#at + 1);
      if (this.#at < 0) throw invalidJson(text);
      let before = this.#at - 1;
      while (text[before] === "\\") before -= 1;
      isEscaped = (this.#at - before) % 2 === 0;
    }
    this.#at += 1;
  }

  #string(): string {
    const start = this.#at;
    this.#skipString();
    const content = this.#text.slice(start + 1, this.#at - 1);
    return content.includes("\\") ? JSON.parse(this.#text.slice(start, this.#at)) : content;
  }

  #number(token: string): JsonNumber {
    if (token.length <= SCALE_MAX && !/e|^-0/i.test(token)) return new JsonNumber(token);
    const text = numericText(parseNumeric(token));
    this.#expandedChars += text.length - token.length;
    if (this.#expandedChars <= EXPANDED_CHARS_MAX) return new JsonNumber(text);
    const message = `the exponents of a jsonb value expand to more than ${EXPANDED_CHARS_MAX} digits`;
    throw new SqlError("54000", message);
  }
}

const invalidJson = (text: string): SqlError => invalidInput(text.slice(0, 100), "json");

/** @throws SqlError `22P02` if the string is not valid JSON */
export function checkJson(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch {
    throw invalidJson(text);
  }
}

/** @throws SqlError if a string of valid JSON has an escape that text cannot represent */
export function checkEscapes(json: string): string {
  if (!json.includes("\\u")) return json;
  for (const [sequence] of json.matchAll(/\\ud[89ab]..\\ud[c-f]..|\\u....|\\./gi)) {
    if (sequence === "\\u0000") {
      const detail = "\\u0000 cannot be converted to text.";
      throw new SqlError("22P05", "unsupported Unicode escape sequence", { detail });
    }
    if (/^\\ud[89a-f]..$/i.test(sequence)) throw invalidJson(json);
  }
  return json;
}

/** Parses the text of a `json` or `jsonb` value. Of duplicate keys the last one counts. */
export const readJson = (json: string): Json => new JsonReader(json).value(0);

/** The keys and source texts of the members of an object or array, in the order of the text. */
export function jsonMembers(json: string): readonly (readonly [key: string, source: string])[] {
  const reader = new JsonReader(json);
  return reader.members(() => reader.source());
}

const KINDS: Readonly<Record<string, string>> = {
  "{": "object",
  "[": "array",
  '"': "string",
  t: "boolean",
  f: "boolean",
  n: "null",
};

/** The result of `json_typeof`. */
export const jsonKind = (json: string): string => KINDS[json.trimStart()[0] ?? ""] ?? "number";

/** The members of an object in the order of `jsonb`: shorter keys first. */
export const sortedMembers = (object: JsonObject): (readonly [string, Json])[] =>
  [...object].sort(([a], [b]) => compareKeys(a, b));

function compareKeys(a: string, b: string): number {
  const bytes = Buffer.byteLength(a);
  const longer = bytes - Buffer.byteLength(b);
  if (longer !== 0) return longer;
  if (bytes === a.length) return a < b ? -1 : 1;
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** Formats `jsonb` as PostgreSQL does, with a space after each colon and comma. */
export function jsonbText(value: Json): string {
  if (value instanceof JsonNumber) return value.text;
  if (isJsonArray(value)) return `[${value.map(jsonbText).join(", ")}]`;
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = sortedMembers(value).map(
    ([key, item]) => `${JSON.stringify(key)}: ${jsonbText(item)}`,
  );
  return `{${members.join(", ")}}`;
}

/** Rewrites valid JSON in the form of `jsonb`. */
export const toJsonb = (json: string): string => jsonbText(readJson(json));

const countKey = (count: number): string => count.toString(36).padStart(6, "0");

/** A string that is equal for equal values, and whose UTF-8 bytes are in the order of `jsonb`. */
export function jsonbKey(value: Json): string {
  if (value === null) return "1";
  if (typeof value === "string") return `2${value}\0`;
  if (value instanceof JsonNumber) return `3${parseNumeric(value.text).trimEnd()}\0`;
  if (typeof value === "boolean") return value ? "41" : "40";
  if (isJsonArray(value)) return `5${countKey(value.length)}${value.map(jsonbKey).join("")}`;
  const members = sortedMembers(value).map(([key, item]) => `${key}\0${jsonbKey(item)}`);
  return `6${countKey(value.size)}${members.join("")}`;
}

/** Like `jsonbKey`, for a whole value: there, an empty array sorts before all scalars. */
export function documentKey(json: string): string {
  const value = readJson(json);
  return isJsonArray(value) && value.length === 0 ? "0" : jsonbKey(value);
}
