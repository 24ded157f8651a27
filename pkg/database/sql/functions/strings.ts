import { SqlError, unsupported } from "../errors.ts";
import { RESERVED } from "../parser/token-cursor.ts";
import { packItems } from "../types/arrays.ts";
import { BINARY_STRING_FUNCTIONS } from "./binary-strings.ts";
import type { SqlFunction } from "./function.ts";

/** Maximum length of a string that a function may produce, in characters. */
export const TEXT_MAX = 16_777_216;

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

/** Keywords that are not reserved, but cannot name a function or a type. */
const COLUMN_KEYWORDS: ReadonlySet<string> = new Set(
  `authorization between bigint binary bit boolean char character coalesce collation concurrently
   current_schema dec decimal exists extract float freeze greatest grouping inout int integer interval
   least national nchar none normalize nullif numeric out overlaps overlay position precision real row
   setof smallint substring time timestamp treat trim values varchar verbose xmlattributes xmlconcat
   xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable`.split(
    /\s+/,
  ),
);

const quotedName = (name: string) =>
  /^[a-z_][a-z0-9_]*$/.test(name) && !RESERVED.has(name) && !COLUMN_KEYWORDS.has(name)
    ? name
    : `"${name.replaceAll('"', '""')}"`;

const quotedText = (text: string) => {
  const quoted = `'${text.replaceAll("'", "''").replaceAll("\\", "\\\\")}'`;
  return text.includes("\\") ? `E${quoted}` : quoted;
};

const FORMATS: Readonly<Record<string, (text: string | null) => string>> = {
  s: (text) => text ?? "",
  I: (text) => {
    if (text !== null) return quotedName(text);
    throw new SqlError("22004", "null values cannot be formatted as an SQL identifier");
  },
  L: (text) => (text === null ? "NULL" : quotedText(text)),
};

/** `%[position$][-][width]type` */
const FORMAT_SPECIFIER = /%%|%(?:(\d+)\$)?(-*)(\d*)(.?)/gs;

function format(pattern: string, json: string): string {
  const given = JSON.parse(json) as readonly (string | null)[];
  let used = 0;
  return pattern.replace(FORMAT_SPECIFIER, (whole, position, left, width, letter: string) => {
    if (whole === "%%") return "%";
    if (letter === "*") throw unsupported("format() with a width from an argument");
    const show = Object.hasOwn(FORMATS, letter) ? FORMATS[letter] : undefined;
    if (show === undefined)
      throw new SqlError("22023", `unrecognized format() type specifier "${letter}"`, {
        hint: 'For a single "%" use "%%".',
      });
    used = position === undefined ? used + 1 : Number(position);
    const value = given[used - 1];
    if (value === undefined) throw new SqlError("22023", "too few arguments for format()");
    const text = show(value);
    if (width === "") return text;
    const fill = padding(checkLength(Number(width)) - characters(text).length, " ");
    return left === "" ? fill + text : text + fill;
  });
}

/** PostgreSQL maps each character to one character, whatever its neighbours are. */
const mapped = (text: string, map: (text: string) => string, exception: RegExp): string =>
  /^[\0-\x7f]*$/.test(text)
    ? map(text)
    : characters(text)
        .map((one) => {
          const [first = one, ...others] = map(one);
          return others.length === 0 || exception.test(one) ? first : one;
        })
        .join("");

export const lower = (text: string): string => mapped(text, (one) => one.toLowerCase(), /İ/);
const upper = (text: string): string => mapped(text, (one) => one.toUpperCase(), /^$/);

const IDENTIFIER = /\s*(?:"((?:[^"]|"")+)"|([a-zA-Z_\x80-\uffff][\w$\x80-\uffff]*))\s*/y;

function parseIdentifier(text: string, isStrict = 1n): string {
  const parts: string[] = [];
  for (let at = 0; ; at += 1) {
    IDENTIFIER.lastIndex = at;
    const [whole, quoted, plain = ""] = IDENTIFIER.exec(text) ?? [];
    if (whole === undefined) break;
    parts.push(quoted?.replaceAll('""', '"') ?? plain.replace(/[A-Z]+/g, lower));
    at += whole.length;
    if (text[at] === ".") continue;
    if (at === text.length || isStrict === 0n) return packItems(parts);
    break;
  }
  throw new SqlError("22023", `string is not a valid identifier: "${text.slice(0, 100)}"`);
}

export const TEXT_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  ...BINARY_STRING_FUNCTIONS,
  lower,
  upper,
  initcap: (text: string) => lower(text).replace(/(?<![\p{L}\p{Nd}])\p{L}/gu, upper),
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
  padded: (text: string, length: bigint) => pad(text, length, " ", false),
  rpad: (text: string, length: bigint, fill: string) => pad(text, length, fill, false),
  split_part: splitPart,
  translate,
  ascii: (text: string) => BigInt(text.codePointAt(0) ?? 0),
  chr: (code: bigint) => {
    if (code < 0n) throw new SqlError("22023", "character number must be positive");
    if (code === 0n || code > 0x10ffffn || (code >= 0xd800n && code <= 0xdfffn))
      throw new SqlError("54000", "character number out of range");
    return String.fromCodePoint(Number(code));
  },
  to_hex: (value: bigint, bits: bigint) => BigInt.asUintN(Number(bits), value).toString(16),
  quote_ident: quotedName,
  quote_literal: quotedText,
  parse_ident: parseIdentifier,
  overlay: (text: string, by: string, from: bigint, count = BigInt([...by].length)) => {
    if (from <= 0n) throw new SqlError("22011", "negative substring length not allowed");
    return substr(text, 1n, from - 1n) + by + substr(text, from + count);
  },
  format,
};
