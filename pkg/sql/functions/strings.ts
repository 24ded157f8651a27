import { hash } from "node:crypto";
import { SqlError, unsupported } from "../errors.js";
import { packItems } from "../types/arrays.js";
import { jsonbText } from "../types/json.js";
import type { SqlFunction } from "./function.js";

/** Maximum length of a string that a function may produce, in characters. */
const TEXT_MAX = 16_777_216;

function checkLength(count: number): number {
  if (count > TEXT_MAX)
    throw new SqlError("54000", `the result would be longer than ${TEXT_MAX} characters`);
  return Math.max(count, 0);
}

const characters = (text: string) => Array.from(text);

function substr(text: string, from: bigint, count?: bigint): string {
  if (count !== undefined && count < 0n)
    throw new SqlError("22011", "negative substring length not allowed");
  const start = Number(from) - 1;
  const end = count === undefined ? Number.POSITIVE_INFINITY : start + Number(count);
  return characters(text).slice(Math.max(start, 0), Math.max(end, 0)).join("");
}

function padding(missing: number, fill: string): string {
  if (fill === "" || missing <= 0) return "";
  return characters(fill.repeat(Math.ceil(missing / characters(fill).length)))
    .slice(0, missing)
    .join("");
}

function pad(text: string, length: bigint, fill: string, isLeft: boolean): string {
  const wanted = checkLength(Number(length));
  const given = characters(text).slice(0, wanted);
  const more = padding(wanted - given.length, fill);
  return isLeft ? more + given.join("") : given.join("") + more;
}

const PATTERN_CACHE_MAX = 200;
const regExpCache = new Map<string, RegExp>();

function cachedRegExp(key: string, make: () => RegExp): RegExp {
  const cached = regExpCache.get(key);
  if (cached !== undefined) return cached;
  if (regExpCache.size >= PATTERN_CACHE_MAX) regExpCache.clear();
  const compiled = make();
  regExpCache.set(key, compiled);
  return compiled;
}

const ANY = Symbol("any text");
const ONE = Symbol("one character");
type Pattern = readonly (string | typeof ANY | typeof ONE)[];
const likeCache = new Map<string, Pattern>();

/** Compiles a LIKE pattern: `%` matches any sequence and `_` one character. */
function likePattern(pattern: string, escaping: string): Pattern {
  const key = `${escaping}\0${pattern}`;
  const cached = likeCache.get(key);
  if (cached !== undefined) return cached;
  const all = characters(pattern);
  const parts: (string | typeof ANY | typeof ONE)[] = [];
  for (let at = 0; at < all.length; at += 1) {
    let part: string | typeof ANY | typeof ONE | undefined = all[at];
    if (part === escaping) {
      at += 1;
      part = all[at];
    } else if (part === "%") part = ANY;
    else if (part === "_") part = ONE;
    if (part === undefined)
      throw new SqlError("22025", "LIKE pattern must not end with escape character");
    parts.push(part);
  }
  if (likeCache.size >= PATTERN_CACHE_MAX) likeCache.clear();
  likeCache.set(key, parts);
  return parts;
}

/**
 * Whether the string matches a LIKE pattern. Backtracks only to the last `%`, so that no pattern
 * takes exponential time.
 */
function isLike(text: string, pattern: string, escaping = "\\"): boolean {
  const given = characters(text);
  const parts = likePattern(pattern, escaping);
  let [at, part, anyPart, anyAt] = [0, 0, -1, 0];
  while (at < given.length) {
    if (parts[part] === ANY) {
      anyPart = part;
      anyAt = at;
      part += 1;
    } else if (parts[part] === ONE || parts[part] === given[at]) {
      part += 1;
      at += 1;
    } else if (anyPart >= 0) {
      part = anyPart + 1;
      anyAt += 1;
      at = anyAt;
    } else return false;
  }
  while (parts[part] === ANY) part += 1;
  return part === parts.length;
}

/** Translates the subset of PostgreSQL's regular expressions that JavaScript can express. */
export function regularExpression(pattern: string, flags: string): RegExp {
  return cachedRegExp(`~${flags}\0${pattern}`, () => {
    const source = pattern
      .replace(/^\(\?i\)/, "")
      .replace(/\\m|\\M|\\y/g, "\\b")
      .replace(/\[\[:(\w+):\]\]/g, (_, name: string) => CLASSES[name] ?? "")
      .replace(/\[:(\w+):\]/g, (_, name: string) => (CLASSES[name] ?? "").slice(1, -1));
    const isFolded = flags.includes("i") || pattern.startsWith("(?i)");
    const found = `${isFolded ? "i" : ""}${flags.includes("g") ? "g" : ""}`;
    try {
      return new RegExp(source, `su${found}`);
    } catch {
      throw new SqlError("2201B", `invalid regular expression: "${pattern.slice(0, 100)}"`);
    }
  });
}

const CLASSES: Readonly<Record<string, string>> = {
  alpha: "[\\p{L}]",
  digit: "[0-9]",
  alnum: "[\\p{L}\\p{N}]",
  space: "[\\s]",
  upper: "[\\p{Lu}]",
  lower: "[\\p{Ll}]",
  punct: "[\\p{P}\\p{S}]",
  xdigit: "[0-9a-fA-F]",
};

function splitPart(text: string, separator: string, index: bigint): string {
  if (index === 0n) throw new SqlError("22023", "field position must not be zero");
  const parts = separator === "" ? [text] : text.split(separator);
  return parts.at(index > 0n ? Number(index) - 1 : Number(index)) ?? "";
}

function translate(text: string, from: string, to: string): string {
  const [left, right] = [characters(from), characters(to)];
  return characters(text)
    .map((character) => {
      const at = left.indexOf(character);
      return at < 0 ? character : (right[at] ?? "");
    })
    .join("");
}

const quotedName = (name: string) =>
  /^[a-z_][a-z0-9_$]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`;

const quotedText = (text: string) => {
  const quoted = `'${text.replaceAll("'", "''").replaceAll("\\", "\\\\")}'`;
  return text.includes("\\") ? `E${quoted}` : quoted;
};

const FORMATS: Readonly<Record<string, (text: string | null) => string>> = {
  s: (text) => text ?? "",
  I: (text) => quotedName(text ?? ""),
  L: (text) => (text === null ? "NULL" : quotedText(text)),
};

function encodingOf(format: string): "hex" | "base64" {
  if (format === "hex" || format === "base64") return format;
  throw unsupported(`The encoding ${format}`);
}

export const TEXT_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  lower: (text: string) => text.toLowerCase(),
  upper: (text: string) => text.toUpperCase(),
  initcap: (text: string) =>
    text.toLowerCase().replace(/[\p{L}\p{N}]+/gu, (word) => word[0]?.toUpperCase() + word.slice(1)),
  substr,
  left: (text: string, count: bigint) =>
    characters(text)
      .slice(0, Number(count) === 0 ? 0 : Number(count))
      .join(""),
  right: (text: string, count: bigint) =>
    count === 0n ? "" : characters(text).slice(-Number(count)).join(""),
  replace: (text: string, from: string, to: string) =>
    from === "" ? text : text.replaceAll(from, () => to),
  reverse: (text: string) => characters(text).reverse().join(""),
  repeat: (text: string, count: bigint) => {
    checkLength(text.length * Math.max(Number(count), 0));
    return text.repeat(Math.max(Number(count), 0));
  },
  lpad: (text: string, length: bigint, fill: string) => pad(text, length, fill, true),
  rpad: (text: string, length: bigint, fill: string) => pad(text, length, fill, false),
  split_part: splitPart,
  translate,
  ascii: (text: string) => BigInt(text.codePointAt(0) ?? 0),
  chr: (code: bigint) => {
    if (code <= 0n || code > 0x10ffffn)
      throw new SqlError("54000", "character number out of range");
    return String.fromCodePoint(Number(code));
  },
  md5: (text: string) => hash("md5", text, "hex"),
  to_hex: (value: bigint) => BigInt.asUintN(64, value).toString(16),
  quote_ident: quotedName,
  quote_literal: quotedText,
  parse_ident: (text: string) => {
    const parts = text.match(/"(?:[^"]|"")*"|[^.]+/g) ?? [];
    const isQuoted = (part: string) => part.startsWith('"');
    return packItems(
      parts.map((part) =>
        isQuoted(part) ? part.slice(1, -1).replaceAll('""', '"') : part.toLowerCase(),
      ),
    );
  },
  encode: (bytes: Uint8Array, format: string) => Buffer.from(bytes).toString(encodingOf(format)),
  decode: (text: string, format: string) => Buffer.from(text, encodingOf(format)),
  substring_match: (text: string, pattern: string) => {
    const found = regularExpression(pattern, "").exec(text);
    return found === null ? null : found.length > 1 ? (found[1] ?? null) : found[0];
  },
  overlay: (text: string, by: string, from: bigint, count = BigInt([...by].length)) => {
    if (from <= 0n) throw new SqlError("22011", "negative substring length not allowed");
    const characters = [...text];
    const start = Number(from) - 1;
    return [...characters.slice(0, start), by, ...characters.slice(start + Number(count))].join("");
  },
  sha256: (bytes: Uint8Array) => hash("sha256", bytes, "buffer"),
  regexp_all: (text: string, pattern: string, flags: string) => {
    const isAll = flags.includes("g");
    const all = text.matchAll(regularExpression(pattern, `${flags.replace("g", "")}g`));
    const found = [...all].map((one) => (one.length > 1 ? one.slice(1) : one.slice(0, 1)));
    return JSON.stringify(
      (isAll ? found : found.slice(0, 1)).map((groups) =>
        packItems(groups.map((group) => group ?? null)),
      ),
    );
  },
  regexp_split_to_array: (text: string, pattern: string) =>
    packItems(text.split(regularExpression(pattern, ""))),
  format: (pattern: string, json: string) => {
    const given = JSON.parse(json) as readonly (string | null)[];
    let at = 0;
    return pattern.replace(/%(.)/g, (whole, letter: string) => {
      if (letter === "%") return "%";
      const show = Object.hasOwn(FORMATS, letter) ? FORMATS[letter] : undefined;
      if (show === undefined) throw unsupported(`format with ${whole}`);
      if (at >= given.length) throw new SqlError("22023", "too few arguments for format()");
      at += 1;
      return show(given[at - 1] ?? null);
    });
  },
  like: isLike,
  ilike: (text: string, pattern: string, escaping?: string) =>
    isLike(text.toLowerCase(), pattern.toLowerCase(), escaping),
  similar_to: (text: string, pattern: string) => {
    const source = pattern
      .replace(/[.^$\\]/g, "\\$&")
      .replaceAll("%", ".*")
      .replaceAll("_", ".");
    return regularExpression(`^(?:${source})$`, "").test(text);
  },
  matches: (text: string, pattern: string, flags: string) =>
    regularExpression(pattern, flags).test(text),
  regexp_replace: (text: string, pattern: string, to: string, flags: string) => {
    const by = to
      .replaceAll("$", "$$$$")
      .replace(/\\(\d)/g, "$$$1")
      .replaceAll("\\&", "$$&");
    return text.replace(regularExpression(pattern, flags), by);
  },
  regexp_match: (text: string, pattern: string) => {
    const found = regularExpression(pattern, "").exec(text);
    if (found === null) return null;
    const groups = found.length > 1 ? found.slice(1) : found.slice(0, 1);
    return packItems(groups.map((group) => group ?? null));
  },
  string_to_array: (text: string, separator: string) => {
    if (text === "") return "[]";
    return packItems(separator === "" ? [text] : text.split(separator));
  },
  // `jsonbText` sorts the keys as `jsonb` does.
  jsonb_pretty: (json: string) => JSON.stringify(JSON.parse(jsonbText(JSON.parse(json))), null, 4),
};
