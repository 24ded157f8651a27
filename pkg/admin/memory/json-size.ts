import { closingQuote } from "../../base/bytes.ts";
import type { RequestSize } from "./request-memory.ts";

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_BRACKET = 0x5b;
const OPEN_BRACE = 0x7b;

/** Counts the values of a JSON text without building them. */
export function jsonSize(json: Buffer): Required<RequestSize> {
  let containers = 0;
  let items = 0;
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at];
    if (byte === QUOTE) at = closingQuote(json, at);
    else if (byte === COMMA || byte === COLON) items += 1;
    else if (byte === OPEN_BRACE || byte === OPEN_BRACKET) containers += 1;
  }
  return { bytes: json.length, containers, items };
}
