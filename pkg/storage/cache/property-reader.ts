import type { JsonValue } from "../../base/index.ts";
import { quoted } from "../canonical.ts";

const [QUOTE, COMMA, MINUS, ZERO, NINE, BACKSLASH, OPEN, CLOSE] = [...'",-09\\{}'].map((one) =>
  one.charCodeAt(0),
) as [number, number, number, number, number, number, number, number];

/** Longer integers may not be exact as doubles. */
const DIGITS_MAX = 15;

/**
 * Reads one property from an object in canonical JSON, at a fifth of the cost of parsing the object.
 * It handles numbers and strings that no nested object precedes.
 */
export class PropertyReader {
  readonly name: string;
  /** Undefined if this text could also begin at the closing quote of a string. */
  readonly #key: string | undefined;

  constructor(name: string) {
    this.name = name;
    this.#key = /^[,:\]}]/.test(name) ? undefined : `${quoted(name)}:`;
  }

  /** @returns null if the object lacks the property; undefined if the object must be parsed */
  read(text: string): JsonValue | undefined {
    const key = this.#key;
    if (key === undefined) return undefined;
    const at = text.indexOf(key);
    if (at < 0) return null;
    if (at > 1) {
      const nested = text.indexOf("{", 1);
      if (text.charCodeAt(at - 1) !== COMMA || (nested >= 0 && nested < at)) return undefined;
    } else if (text.charCodeAt(0) !== OPEN) return undefined;
    const start = at + key.length;
    const first = text.charCodeAt(start);
    if (first === QUOTE) return readString(text, start);
    return first === MINUS || (first >= ZERO && first <= NINE)
      ? readNumber(text, start)
      : undefined;
  }
}

/** `JSON.parse` copies the string. A slice would keep the whole text in memory. */
function readString(text: string, start: number): string | undefined {
  const end = text.indexOf('"', start + 1);
  return text.charCodeAt(end - 1) === BACKSLASH
    ? undefined
    : JSON.parse(text.slice(start, end + 1));
}

function readNumber(text: string, start: number): number {
  let end = start;
  let value = 0;
  let code = text.charCodeAt(end);
  for (; code >= ZERO && code <= NINE; code = text.charCodeAt(++end))
    value = value * 10 + (code - ZERO);
  if ((code === COMMA || code === CLOSE) && end - start <= DIGITS_MAX) return value;
  while (end < text.length && code !== COMMA && code !== CLOSE) code = text.charCodeAt(++end);
  return Number(text.slice(start, end));
}
