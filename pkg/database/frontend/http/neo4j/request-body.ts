import { parseJson } from "../../../../admin/http/json-body.ts";
import { invalid } from "../../../../admin/invalid-field.ts";
import { endOfJsonString, findRoundedInteger } from "../../../../base/index.ts";
import { float, integer, type Value, type ValueMap } from "../../../../storage/values/index.ts";

const LITERAL = /true|false|null|[-+.\deE]+/y;
const SEPARATORS = /[\s,:]*/y;

/**
 * Parses a request of the Query API. `parameters` becomes a Cypher map in which, as in Neo4j, the
 * literal decides a number's type: `3` is an INTEGER of 64 bits, and `3.0` a FLOAT.
 */
export function parseRequestBody(text: string): unknown {
  const body = parseJson(text) as { readonly parameters?: unknown } | null;
  const parameters = body?.parameters;
  if (typeof parameters !== "object" || parameters === null) return body;
  return { ...body, parameters: (new ValueReader(text).read() as ValueMap).get("parameters") };
}

/** Reads JSON that is known to be valid. `JSON.parse` does not reveal a number's literal. */
class ValueReader {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  read(): Value {
    const first = this.#peek();
    if (first === '"') return this.#string();
    if (first !== "[" && first !== "{") return literalValue(this.#take(LITERAL));
    this.#at += 1;
    const items: Value[] = [];
    const entries = new Map<string, Value>();
    while (!"]}".includes(this.#peek())) {
      if (first === "[") items.push(this.read());
      else entries.set(this.#string(), this.read());
    }
    this.#at += 1;
    return first === "[" ? items : entries;
  }

  #peek(): string {
    this.#take(SEPARATORS);
    return this.#text.charAt(this.#at);
  }

  #take(pattern: RegExp): string {
    const start = this.#at;
    pattern.lastIndex = start;
    pattern.test(this.#text);
    this.#at = pattern.lastIndex;
    return this.#text.slice(start, this.#at);
  }

  #string(): string {
    const start = this.#at;
    this.#at = endOfJsonString(this.#text, start) + 1;
    return JSON.parse(this.#text.slice(start, this.#at));
  }
}

function literalValue(literal: string): Value {
  if (literal === "null") return null;
  if (literal === "true" || literal === "false") return literal === "true";
  const number = Number(literal);
  if (!Number.isFinite(number))
    throw invalid("parameters", `${literal.slice(0, 64)} is too large for a FLOAT`);
  if (/[.eE]/.test(literal)) return float(number);
  if (Number.isSafeInteger(number)) return number + 0;
  const exact = BigInt(literal);
  if (BigInt.asIntN(64, exact) === exact) return integer(exact);
  if (findRoundedInteger(literal) === undefined) return float(number);
  const message = `${literal.slice(0, 64)} is too large for an INTEGER: append ".0" if it is a FLOAT`;
  throw invalid("parameters", message);
}
