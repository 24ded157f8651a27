/** The functions of `apoc.text` that encode strings and characters. */

import type { ExecutionState } from "../executor/state.ts";
import type { FunctionDefinition } from "../functions/definition.ts";
import { INTEGER, LIST, STRING } from "../types.ts";
import { truncated } from "./coll-statistics.ts";
import { badArgument } from "./config.ts";
import { apocFunction } from "./define.ts";

const utf16 = (text: string): Buffer => Buffer.from(text, "utf16le");

/** As in Java, a character that the set lacks becomes a question mark. */
const CHARSETS: ReadonlyMap<string, (text: string) => Buffer> = new Map([
  ["UTF-8", (text) => Buffer.from(text)],
  ["UTF-16", (text) => utf16(text && `\ufeff${text}`).swap16()],
  ["UTF-16BE", (text) => utf16(text).swap16()],
  ["UTF-16LE", utf16],
  ["ISO-8859-1", (text) => Buffer.from(text.replace(/[\u0100-\u{10ffff}]/gu, "?"), "latin1")],
  ["US-ASCII", (text) => Buffer.from(text.replace(/\P{ASCII}/gu, "?"))],
]);

function encode(text: string, charset: string, run: ExecutionState): Buffer {
  const encoder = CHARSETS.get(
    charset
      .toUpperCase()
      .replace(/^UTF(?=\d)/, "UTF-")
      .replace(/^ASCII$/, "US-ASCII"),
  );
  if (encoder === undefined)
    throw badArgument(
      `The charset ${charset} is not supported: use ${[...CHARSETS.keys()].join(", ")}`,
    );
  run.memory.check(3 * text.length);
  return encoder(text);
}

const toBase64 = (text: string): string => Buffer.from(text).toString("base64");

function fromBase64(text: string, alphabet: RegExp): string {
  const digits = text.length % 4 === 0 ? text.replace(/==?$/, "") : text;
  if (!alphabet.test(digits) || digits.length % 4 === 1)
    throw badArgument("The string is not valid Base64");
  return Buffer.from(digits, "base64").toString();
}

/** The encoding of HTML forms, in which a space is a plus sign. */
const urlEncode = (text: string): string => new URLSearchParams({ "": text }).toString().slice(1);

function urlDecode(text: string): string {
  if (/%(?![\da-f]{2})/i.test(text))
    throw badArgument("In a URL, each % must be followed by two hexadecimal digits");
  return text
    .replaceAll("+", " ")
    .replace(/(?:%..)+/g, (bytes) => Buffer.from(bytes.replaceAll("%", ""), "hex").toString());
}

/** As in APOC, a negative number is shown in 32 bits if it fits. */
function hexValue(value: number | bigint): string {
  const digits = BigInt.asUintN(value < 0 && value >= -(2 ** 31) ? 32 : 64, BigInt(value))
    .toString(16)
    .toUpperCase();
  return digits.padStart(digits.length > 8 ? 16 : digits.length > 4 ? 8 : 4, "0");
}

const CODECS: readonly (readonly [string, string, (text: string) => string])[] = [
  ["base64Encode", "Encodes a string in Base64.", toBase64],
  ["base64Decode", "Decodes Base64.", (text) => fromBase64(text, /^[A-Za-z\d+/]*$/)],
  [
    "base64UrlEncode",
    "Encodes a string in Base64 for URLs.",
    (text) => toBase64(text).replaceAll("+", "-").replaceAll("/", "_"),
  ],
  ["base64UrlDecode", "Decodes Base64 for URLs.", (text) => fromBase64(text, /^[\w-]*$/)],
  ["urlencode", "Encodes a string for the query of a URL.", urlEncode],
  ["urldecode", "Decodes a part of the query of a URL.", urlDecode],
];

const ENCODED = { text: "STRING", charset: ["STRING", "UTF-8"] } as const;
const POSITION = { text: "STRING", index: "INTEGER" } as const;

export const ENCODING_FUNCTIONS: readonly FunctionDefinition[] = [
  ...CODECS.map(([name, description, convert]) =>
    apocFunction(`text.${name}`, description, { text: "STRING" }, STRING, ({ text }, run) => {
      run.memory.check(4 * text.length);
      return convert(text);
    }),
  ),
  apocFunction(
    "text.byteCount",
    "The size of a string in bytes.",
    ENCODED,
    INTEGER,
    ({ text, charset }, run) => encode(text, charset, run).length,
  ),
  apocFunction("text.bytes", "The bytes of a string.", ENCODED, LIST, ({ text, charset }, run) => {
    const bytes = encode(text, charset, run);
    run.memory.checkList(bytes.length);
    return [...bytes];
  }),
  apocFunction(
    "text.charAt",
    "The UTF-16 code unit at a position.",
    POSITION,
    INTEGER,
    ({ text, index }) => text[index]?.charCodeAt(0) ?? null,
  ),
  apocFunction(
    "text.hexCharAt",
    "The code unit at a position, in hexadecimal.",
    POSITION,
    STRING,
    ({ text, index }) => (text[index] === undefined ? null : hexValue(text.charCodeAt(index))),
  ),
  apocFunction(
    "text.code",
    "The string of one UTF-16 code unit.",
    { codepoint: "INTEGER" },
    STRING,
    ({ codepoint }) =>
      codepoint < 0 || codepoint > 0xffff ? null : String.fromCharCode(codepoint),
  ),
  apocFunction(
    "text.hexValue",
    "An integer in hexadecimal.",
    { value: "NUMBER" },
    STRING,
    ({ value }) => hexValue(truncated(value)),
  ),
];
