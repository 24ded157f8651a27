import type { Json } from "../api/types.ts";

const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/**
 * Parses JSON that a user typed into the API's `exact` format. The literal decides a number's type,
 * as in Cypher: `1.0` is a FLOAT, and an INTEGER keeps all 64 bits.
 * @throws SyntaxError, or RangeError for a number that no type can hold
 */
export function parseExactJson(text: string): Json {
  // Validate the original first, so that an error's position refers to what the user typed.
  JSON.parse(text);
  return JSON.parse(
    text.replace(STRING_OR_NUMBER, (token) => (token.startsWith('"') ? token : tagged(token))),
    withoutInnerTags,
  );
}

/** The numbers inside a tag that the user typed have the type of that tag. */
function withoutInnerTags(key: string, value: Json): Json {
  if (key === "$point" && Array.isArray(value)) return value.map(plainNumber);
  if (key === "$float") return Object(value).$float ?? plainNumber(value);
  if (key === "$int") return typeof value === "number" ? `${value}` : (Object(value).$int ?? value);
  return value;
}

function plainNumber(value: Json): Json {
  const content = Object(value).$float ?? Object(value).$int;
  return content === undefined ? value : Number(content);
}

/** The inverse of `parseExactJson`. A large FLOAT gets an exponent, or it would read as an INTEGER. */
export function exactJsonText(value: Json, indent?: number): string {
  return JSON.stringify(value, null, indent).replace(STRING_OR_NUMBER, (token) =>
    token.startsWith('"') || Math.abs(Number(token)) <= Number.MAX_SAFE_INTEGER
      ? token
      : Number(token).toExponential(),
  );
}

function tagged(token: string): string {
  const value = Number(token);
  if (/[.eE]/.test(token)) {
    if (!Number.isFinite(value)) throw new RangeError(`${token} is too large for a FLOAT`);
    if (Object.is(value, -0)) return '{"$float":"-0"}';
    return Number.isSafeInteger(value) ? `{"$float":${value}}` : token;
  }
  if (Number.isSafeInteger(value)) return token;
  if (BigInt.asIntN(64, BigInt(token)) !== BigInt(token))
    throw new RangeError(`${token} is too large for an INTEGER of 64 bits`);
  return `{"$int":"${token}"}`;
}
