import { readSync, writeFileSync } from "node:fs";
import { StringDecoder } from "node:string_decoder";
import { openScratchFile } from "../scratch-file.ts";

/** Lines in a temporary file, for the formats that need a pass over the data before their header. */
export class Spool {
  readonly #file = openScratchFile();

  /** @param text - whole lines */
  append(text: string): void {
    writeFileSync(this.#file.descriptor, text);
  }

  *lines(): Generator<string> {
    const buffer = Buffer.allocUnsafe(256 * 1024);
    const decoder = new StringDecoder("utf8");
    let pending = "";
    for (let position = 0; ;) {
      const count = readSync(this.#file.descriptor, buffer, 0, buffer.length, position);
      if (count === 0) return;
      position += count;
      const parts = decoder.write(buffer.subarray(0, count)).split("\n");
      parts[0] = pending + parts[0];
      pending = parts.pop() as string;
      yield* parts;
    }
  }

  close(): void {
    this.#file.close();
  }
}
