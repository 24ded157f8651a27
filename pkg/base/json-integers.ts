/**
 * Canonical JSON formatting of integers above 2^53. Such integers are stored as doubles, and one
 * double can be written in two ways: with its exact digits (9223372036854775808), or with the
 * shortest digits padded with zeros, as JavaScript does (9223372036854776000). Storage does not
 * record which form the client sent, so output always uses one canonical form per double.
 */

const POWERS_OF_TWO_MAX = 4;
/** JavaScript formats numbers from this magnitude on with an exponent. */
const EXPONENT_FROM = 1e21;

/**
 * Returns the canonical JSON literal of a number. A large integer that is a sum or difference of a
 * few powers of two is probably a 64-bit limit or bit mask, and gets its exact digits. Any other,
 * such as a timestamp in nanoseconds, probably came from decimal input and gets the shortest
 * digits.
 */
export function numberLiteral(value: number): string {
  const size = Math.abs(value);
  if (!(size > Number.MAX_SAFE_INTEGER && size < EXPONENT_FROM)) return String(value);
  const exact = BigInt(size);
  // Count the fewest powers of two that add or subtract to n: the number of set bits in 3n XOR n.
  const powers = ((3n * exact) ^ exact).toString(2).replaceAll("0", "").length;
  return powers <= POWERS_OF_TWO_MAX ? String(BigInt(value)) : String(value);
}

/** Rewrites the large integers in the output of `JSON.stringify` to their canonical literals. */
export function withCanonicalIntegers(json: string): string {
  let result = "";
  let copied = 0;
  for (const { at, literal } of longIntegers(json)) {
    result += json.slice(copied, at) + numberLiteral(Number(literal));
    copied = at + literal.length;
  }
  return copied === 0 ? json : result + json.slice(copied);
}

/** `JSON.stringify` with canonical literals. */
export function stringifyJson(value: unknown): string {
  return withCanonicalIntegers(JSON.stringify(value));
}

/**
 * Returns the first integer literal in `json` that would be read back with different digits, if
 * any. The literal that JavaScript itself writes for a double is never reported.
 */
export function findRoundedInteger(json: string): string | undefined {
  return longIntegers(json).find(({ literal }) => {
    const value = Number(literal);
    return literal !== String(value) && literal !== numberLiteral(value);
  })?.literal;
}

interface Literal {
  readonly at: number;
  readonly literal: string;
}

const NONE: readonly Literal[] = [];
const MANY_DIGITS = /\d{16}/;
/**
 * Matches the start of a JSON number with at least 16 integer digits. Digits after a decimal point
 * do not match, so that a list of floats skips the slower scan.
 */
const LONG_INTEGER = /(?:^|[\s:,[])-?\d{16}/;
const NUMBER = /-?\d+(\.\d+)?([eE][+-]?\d+)?/y;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Finds the integer literals of 16 characters or more in JSON text, skipping strings. */
function longIntegers(json: string): readonly Literal[] {
  if (!MANY_DIGITS.test(json) || !LONG_INTEGER.test(json)) return NONE;
  const found: Literal[] = [];
  for (let at = 0; at < json.length; at += 1) {
    const code = json.charCodeAt(at);
    if (code === QUOTE) at = endOfJsonString(json, at);
    if (code !== 0x2d && (code < 0x30 || code > 0x39)) continue;
    NUMBER.lastIndex = at;
    const [literal = "", fraction, exponent] = NUMBER.exec(json) ?? [];
    const isInteger = fraction === undefined && exponent === undefined;
    if (isInteger && literal.length > 15) found.push({ at, literal });
    at += Math.max(0, literal.length - 1);
  }
  return found;
}

/** @returns the index of the quote that closes the string opened at `start` */
export function endOfJsonString(json: string, start: number): number {
  let end = json.indexOf('"', start + 1);
  while (end > 0) {
    let slashes = 0;
    while (json.charCodeAt(end - 1 - slashes) === BACKSLASH) slashes += 1;
    if (slashes % 2 === 0) return end;
    end = json.indexOf('"', end + 1);
  }
  return json.length;
}
