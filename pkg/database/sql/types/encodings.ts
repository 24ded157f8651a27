import { isUtf8 } from "node:buffer";
import { SqlError } from "../errors.ts";

/** A client encoding. Invalid input is an error and is never replaced silently. */
export interface Encoding {
  /** PostgreSQL's name for the encoding. */
  readonly name: string;
  /** @throws SqlError `22021` for NUL or invalid bytes, `22P05` for a byte without a character */
  decode(bytes: Buffer): string;
  /**
   * @param substitute - replaces characters that the encoding lacks
   * @throws SqlError `22P05` for such a character if there is no substitute
   */
  encode(text: string, substitute?: string): Buffer;
}

const hexOf = (bytes: Uint8Array): string =>
  [...bytes].map((byte) => `0x${byte.toString(16).padStart(2, "0")}`).join(" ");

function invalidUtf8(bytes: Uint8Array, hint?: string): SqlError {
  const message = `invalid byte sequence for encoding "UTF8": ${hexOf(bytes)}`;
  return new SqlError("22021", message, { hint });
}

function withoutNul(bytes: Buffer): Buffer {
  if (!bytes.includes(0)) return bytes;
  throw invalidUtf8(Buffer.of(0), "text cannot contain NUL: remove it, or use the type bytea");
}

function firstInvalidSequence(bytes: Buffer): Buffer {
  for (let at = 0; ;) {
    const lead = bytes[at] as number;
    const size = lead < 0xc0 || lead > 0xf7 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    if (lead >= 0x80 && !isUtf8(bytes.subarray(at, at + size)))
      return bytes.subarray(at, at + size);
    at += size;
  }
}

export const UTF8: Encoding = {
  name: "UTF8",
  decode: (bytes) => {
    if (isUtf8(bytes)) return withoutNul(bytes).toString();
    const hint = "convert the input to UTF-8, or set client_encoding to LATIN1 or WIN1252";
    throw invalidUtf8(firstInvalidSequence(bytes), hint);
  },
  encode: (text) => Buffer.from(text),
};

function untranslatable(bytes: Uint8Array, from: string, to: string): SqlError {
  const message = `character with byte sequence ${hexOf(bytes)} in encoding "${from}" has no equivalent in encoding "${to}"`;
  return new SqlError("22P05", message, { hint: "use client_encoding UTF8" });
}

/**
 * Creates a single-byte encoding that differs from ISO 8859-1 only in the bytes 0x80 to 0x9f.
 * @param controls - the characters of those bytes, with a space for each unassigned byte
 */
function singleByte(name: string, controls: string): Encoding {
  return {
    name,
    decode: (bytes) =>
      withoutNul(bytes)
        .toString("latin1")
        .replace(/[\x80-\x9f]/g, (raw) => {
          const character = controls[raw.charCodeAt(0) - 0x80] as string;
          if (character === " ") throw untranslatable(Buffer.from(raw, "latin1"), name, "UTF8");
          return character;
        }),
    encode: (text, substitute) => {
      const raw = text.replace(/[\x80-\x9f\u0100-\u{10ffff}]/gu, (character) => {
        const at = controls.indexOf(character);
        if (at >= 0) return String.fromCharCode(0x80 + at);
        if (substitute !== undefined) return substitute;
        throw untranslatable(Buffer.from(character), "UTF8", name);
      });
      return Buffer.from(raw, "latin1");
    },
  };
}

const C1_CONTROLS = String.fromCharCode(...Array.from({ length: 32 }, (_, at) => 0x80 + at));
const LATIN1 = singleByte("LATIN1", C1_CONTROLS);
const WIN1252 = singleByte("WIN1252", "€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ");

const ENCODINGS: ReadonlyMap<string, Encoding> = new Map([
  ["utf8", UTF8],
  ["unicode", UTF8],
  // SQL_ASCII does no conversion, but the bytes must be valid UTF-8, the server's encoding.
  ["sqlascii", { ...UTF8, name: "SQL_ASCII" }],
  ["latin1", LATIN1],
  ["iso88591", LATIN1],
  ["win1252", WIN1252],
  ["windows1252", WIN1252],
]);

export const ENCODINGS_HINT = "supported encodings: UTF8, LATIN1, WIN1252, SQL_ASCII";

/** Ignores case and punctuation, as PostgreSQL does. */
export const encodingNamed = (name: string): Encoding | undefined =>
  ENCODINGS.get(name.toLowerCase().replace(/[^a-z0-9]/g, ""));

/** Decodes consecutive octal and hexadecimal escapes, such as `\xc3\274`, which are bytes of UTF-8. */
export function decodeByteEscapes(escapes: string): string {
  const codes = escapes.split("\\").slice(1);
  const bytes = Buffer.from(
    codes.map((code) =>
      code.startsWith("x") ? Number.parseInt(code.slice(1), 16) : Number.parseInt(code, 8),
    ),
  );
  if (bytes.includes(0)) throw invalidUtf8(Buffer.of(0));
  if (!isUtf8(bytes)) throw invalidUtf8(firstInvalidSequence(bytes));
  return bytes.toString();
}

export const hasUnpairedSurrogate = (text: string): boolean => /\p{Surrogate}/u.test(text);

/** @throws SqlError `22021` for an unpaired surrogate, which would be stored as U+FFFD */
export function checkWellFormed(text: string): void {
  if (hasUnpairedSurrogate(text))
    throw new SqlError("22021", 'unpaired Unicode surrogate is not valid for encoding "UTF8"');
}
