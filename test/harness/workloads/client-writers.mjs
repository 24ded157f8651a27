// Writes through client modules, one call at a time each, and reports every call to its parent.
// The message `{ file }` opens a new handle by importing that module again, and abandons the old one.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const PAUSE_MS = Number(process.env.CHAOS_PAUSE_MS ?? 50);
const current = new Map();

process.on("message", async ({ file }) => {
  const handle = randomUUID();
  current.set(file, handle);
  let client;
  while (current.get(file) === handle) {
    const name = randomUUID();
    let error;
    try {
      client ??= await import(`${pathToFileURL(file)}?${name}`);
      await client.write(name);
    } catch (cause) {
      error = String(cause).slice(0, 300);
    }
    process.send({ file, name, error, isAbandoned: current.get(file) !== handle });
    await sleep(PAUSE_MS);
  }
});
process.on("disconnect", () => process.exit());
console.log(JSON.stringify({ event: "listening" }));
