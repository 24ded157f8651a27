import { closingQuote } from "../../../base/bytes.ts";
import type { FloatRun } from "../../cache/cached-records.ts";
import { HEADER_BYTES } from "./stored-properties.ts";

const QUOTE = 0x22;
const LIST_END = 0x5d;
const MAP_START = 0x7b;
const MAP_END = 0x7d;

/** Finds one property in the blobs of sealed records, without parsing their JSON. */
export class FloatRunFinder {
  readonly #opening: Buffer;

  /** @param name - a stored name */
  constructor(name: string) {
    this.#opening = Buffer.from(`${JSON.stringify(name)}:[`);
  }

  /**
   * @param blob - verified and without its seal, so that no segment ends inside a string
   * @returns undefined unless the property is a list that consists of one run of floats
   */
  find(blob: Uint8Array): FloatRun | undefined {
    const view = new DataView(blob.buffer, blob.byteOffset, blob.length);
    let depth = 0;
    for (let segment = 1; segment < blob.length;) {
      const floatsAt = segment + HEADER_BYTES + view.getUint32(segment, true);
      const width = blob[segment + 6] === 4 ? 4 : 8;
      const end = floatsAt + view.getUint16(segment + 4, true) * width;
      for (let at = segment + HEADER_BYTES; at < floatsAt; at += 1) {
        const byte = blob[at];
        depth += Number(byte === MAP_START) - Number(byte === MAP_END);
        if (byte !== QUOTE) continue;
        if (depth === 1 && this.#opens(blob, at, floatsAt) && blob[end + HEADER_BYTES] === LIST_END)
          return { floats: blob.subarray(floatsAt, end), width };
        at = closingQuote(blob, at);
      }
      segment = end;
    }
    return undefined;
  }

  #opens(blob: Uint8Array, from: number, to: number): boolean {
    const opening = this.#opening;
    if (to - from !== opening.length) return false;
    for (let at = from; at < to; at += 1) if (blob[at] !== opening[at - from]) return false;
    return true;
  }
}
