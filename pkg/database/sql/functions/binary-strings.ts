import { hash } from "node:crypto";
import { SqlError, unsupported } from "../errors.ts";
import type { SqlFunction } from "./function.ts";

/** PostgreSQL breaks Base64 output after this many characters. */
const BASE64_LINE = /.{76}(?<!=)/g;

const VALID = {
  hex: /^[\da-fA-F]*$/,
  base64: /^[A-Za-z\d+/]*={0,2}$/,
};

function encodingOf(format: string): keyof typeof VALID {
  const name = format.toLowerCase();
  if (name === "hex" || name === "base64") return name;
  if (name === "escape") throw unsupported("The encoding escape");
  throw new SqlError("22023", `unrecognized encoding: "${format}"`);
}

function encode(bytes: Uint8Array, format: string): string {
  const encoding = encodingOf(format);
  const text = Buffer.from(bytes).toString(encoding);
  return encoding === "hex" ? text : text.replace(BASE64_LINE, "$&\n");
}

/** `Buffer.from` would skip invalid input silently. */
function decode(text: string, format: string): Uint8Array {
  const encoding = encodingOf(format);
  const digits = text.replace(/[ \t\r\n]/g, "");
  if (!VALID[encoding].test(digits) || digits.length % (encoding === "hex" ? 2 : 4) !== 0)
    throw new SqlError("22023", `invalid ${encoding} data`);
  return Buffer.from(digits, encoding);
}

const digest = (algorithm: string) => (bytes: Uint8Array) => hash(algorithm, bytes, "buffer");

export const BINARY_STRING_FUNCTIONS: Readonly<Record<string, SqlFunction>> = {
  encode,
  decode,
  md5: (value: string | Uint8Array) => hash("md5", value, "hex"),
  sha224: digest("sha224"),
  sha256: digest("sha256"),
  sha384: digest("sha384"),
  sha512: digest("sha512"),
  get_byte: (bytes: Uint8Array, index: bigint) => {
    const byte = bytes[Number(index)];
    if (byte !== undefined) return BigInt(byte);
    throw new SqlError("2202E", `index ${index} out of valid range, 0..${bytes.length - 1}`);
  },
  bytes_substr: (bytes: Uint8Array, from: bigint, count?: bigint) => {
    if (count !== undefined && count < 0n)
      throw new SqlError("22011", "negative substring length not allowed");
    const end = count === undefined ? bytes.length : Number(from + count) - 1;
    return bytes.subarray(Math.max(Number(from) - 1, 0), Math.max(end, 0));
  },
};
