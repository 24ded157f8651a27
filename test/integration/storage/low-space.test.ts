import { statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import { freeBytes } from "../../../pkg/runtime/node/index.ts";
import { openSqliteStorage } from "../../../pkg/storage/index.ts";
import { Entries } from "../../contract/entries.ts";
import { memoryVolume } from "../../harness/faults/volumes.ts";
import { requires } from "../../harness/prerequisites.ts";
import { VirtualTime } from "../../support/index.ts";

const MIB = 2 ** 20;
const text = "x".repeat(MIB / 4);

/** A store on its own volume. No timer fires until the test advances the time. */
async function storeOn(volumeMib) {
  const volume = memoryVolume(volumeMib);
  const path = join(volume.directory, "graph.db");
  const time = new VirtualTime();
  const storage = await openSqliteStorage({ path, threads: "single", timers: time, clock: time });
  onTestFinished(async () => {
    await storage.close();
    volume.destroy();
  });
  const entries = new Entries();
  const put = (id) => entries.command([{ op: "put_node", id, properties: { text } }]);
  const apply = async (log) => {
    for (const entry of log) await storage.applyBatch([entry]);
  };
  const logOf = (mib) => Array.from({ length: 4 * mib }, (_, i) => put(`n${i}`));
  const walMib = () => statSync(`${path}-wal`).size / MIB;
  return { directory: volume.directory, path, time, storage, logOf, apply, walMib };
}

describe("DR-12 a store on a nearly full disk", requires("namespaces"), () => {
  it("commits each batch from the start, so that the -wal file stays small", async () => {
    const { storage, logOf, apply, walMib } = await storeOn(48);
    const log = logOf(30);
    await apply(log);
    expect((await storage.flush()).index).toBe(log.length);
    expect(walMib()).toBeLessThan(9);
  });

  it("frees the pages of a failed transaction, and replays it in small ones", async () => {
    const { directory, time, storage, logOf, apply, walMib } = await storeOn(320);
    const ballast = join(directory, "ballast");
    writeFileSync(ballast, new Uint8Array(freeBytes(directory) - 20 * MIB));
    const log = logOf(30);
    const failure = apply(log).then(() => storage.flush());
    await expect(failure).rejects.toMatchObject({ code: "STORAGE_FULL" });

    truncateSync(ballast, statSync(ballast).size - 28 * MIB);
    await time.advance(1_000);
    expect(walMib()).toBe(0);
    await apply(log);
    expect((await storage.flush()).index).toBe(log.length);
    expect(walMib()).toBeLessThan(9);
  });

  it("truncates the -wal file after a reader ends, without another write", async () => {
    const { path, time, logOf, apply, walMib } = await storeOn(64);
    const reader = new Database(path, { readonly: true });
    reader.exec("BEGIN; SELECT count(*) FROM nodes");
    await apply(logOf(20));
    await time.advance(3_000);
    expect(walMib()).toBeGreaterThan(20);
    reader.close();
    await time.advance(1_000);
    expect(walMib()).toBe(0);
  });

  it("truncates a small -wal file, whose space may be all that new writes lack", async () => {
    const { time, logOf, apply, walMib } = await storeOn(64);
    await apply(logOf(4));
    expect(walMib()).toBeGreaterThan(4);
    await time.advance(1_000);
    expect(walMib()).toBe(0);
  });

  it("postpones a scrub that would let the -wal file fill the disk", async () => {
    const { time, storage, logOf, apply } = await storeOn(64);
    const log = logOf(36);
    await apply(log.slice(0, 1));
    const scrub = storage.content.check().catch((error) => error);
    await apply(log.slice(1));
    await time.advance(1_000);
    expect(await scrub).toMatchObject({ code: "STORAGE_FULL" });
  });
});
