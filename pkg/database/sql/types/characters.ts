/** The string types with a fixed size: `char(n)`, `name` and `"char"`. */
import { unsupported } from "../errors.ts";

export const NAME_BYTES_MAX = 63;

/** Trailing spaces are insignificant in `char(n)`, so keys and stored values have none. */
export function withoutPadding(text: string): string {
  let end = text.length;
  while (text[end - 1] === " ") end -= 1;
  return text.slice(0, end);
}

/** Truncates at a character boundary. */
export function toName(text: string): string {
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(NAME_BYTES_MAX));
  return text.slice(0, read);
}

/** @throws SqlError `0A000` for a byte that is not ASCII */
export function toSingleByte(text: string): string {
  const code = /^\\[0-7]{3}$/.test(text) ? Number.parseInt(text.slice(1), 8) : text.charCodeAt(0);
  if (code > 0x7f) throw unsupported('A "char" that is not ASCII', undefined, "use char(1)");
  return code > 0 ? String.fromCharCode(code) : "";
}
