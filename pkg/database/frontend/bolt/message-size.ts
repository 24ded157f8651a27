import type { RequestSize } from "../../service/index.ts";

/** The bytes that follow the markers 0xC0 to 0xCB: null, float, booleans and integers. */
const SCALAR_BYTES = [0, 8, 0, 0, 0, 0, 0, 0, 1, 2, 4, 8];

/** Counts the values of a PackStream message without decoding them. It may be malformed. */
export function messageSize(message: Buffer): Required<RequestSize> {
  let containers = 0;
  let items = 0;
  for (let at = 0; at < message.length; items += 1) {
    const marker = message[at] as number;
    at += 1;
    if (marker < 0x80 || marker >= 0xdc) continue;
    if (marker < 0x90) at += marker & 0x0f;
    else if (marker < 0xc0) {
      containers += 1;
      // A structure has a tag.
      if (marker >= 0xb0) at += 1;
    } else if (marker < 0xcc) at += SCALAR_BYTES[marker - 0xc0] as number;
    else {
      // Bytes, strings, lists and maps, with a size of 1, 2 or 4 bytes.
      const width = Math.min(1 << (marker & 3), 4);
      if (marker >= 0xd4) containers += 1;
      // A byte array becomes an object as large as a map.
      if (marker < 0xd0) containers += 1;
      if (marker < 0xd4 && at + width <= message.length) at += message.readUIntBE(at, width);
      at += width;
    }
  }
  return { bytes: message.length, containers, items };
}
