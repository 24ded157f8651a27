import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";

/** Overwrites the first occurrence of a text in the log of a stopped node. */
export function corruptRecord(dataDir: string, text: string): void {
  const directory = path.join(dataDir, "replication/wal");
  for (const name of readdirSync(directory).filter((one) => one.endsWith(".log"))) {
    const file = path.join(directory, name);
    const bytes = readFileSync(file);
    const offset = bytes.indexOf(text);
    if (offset < 0) continue;
    writeFileSync(file, bytes.fill(0x55, offset, offset + text.length));
    return;
  }
  throw new Error(`no record in ${directory} contains ${text}`);
}

export function corruptFile(file: string): void {
  writeFileSync(file, readFileSync(file).fill(0x55));
}
