import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { afterAll, describe, expect, it } from "vitest";
import { isValidContent } from "../../pkg/replication/ports/index.ts";
import {
  openRegionStorage,
  openSqliteStorage,
  type SqliteStorage,
} from "../../pkg/storage/index.ts";
import { ROOT } from "../harness/nornicd.ts";
import { LAYOUT_1_RELEASES, unpackReleased } from "../harness/released-files.ts";
import { seededRandom } from "../support/index.ts";
import { repeated, scaled } from "../support/lane-sampling.ts";
import { storeFormat, storeRows } from "../support/store-rows.ts";
import { revertLayout } from "../support/text-key-layout.ts";

type Opener = (options: { path: string; threads: "single" }) => Promise<SqliteStorage>;

/** Per store. */
const KILLS = scaled(1, 5);
/** The first file was killed, and has committed data in its -wal file. */
const STORES = ["standalone-killed", "raft-n1", "pair-p1", "regions-eu1"];
/** Opening a store may start background work, which changes these. */
const VOLATILE = ["meta", "index_entries"];

const OPEN = `
  import { writeSync } from "node:fs";
  const [library, opener, path] = process.argv.slice(1);
  const logger = { log: (_, event) => writeSync(1, event + "\\n"), child: () => logger };
  await (await import(library))[opener]({ path, threads: "single", logger });
  setInterval(() => {}, 1000);`;

const folder = mkdtempSync(path.join(tmpdir(), "layout-conversion-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function copyStore(dataDir: string): string {
  const copy = mkdtempSync(path.join(folder, "copy-"));
  for (const name of ["graph.db", "graph.db-wal"])
    if (existsSync(path.join(dataDir, name)))
      copyFileSync(path.join(dataDir, name), path.join(copy, name));
  return path.join(copy, "graph.db");
}

/**
 * Opens a store in another process, and kills it `delayMs` after its conversion has begun.
 * @param delayMs - undefined to kill it when the conversion has ended
 * @returns the milliseconds from the beginning to the kill
 */
async function killConversion(file: string, opener: string, delayMs?: number): Promise<number> {
  const library = pathToFileURL(path.join(ROOT, "dist/lib/storage.js")).href;
  const args = ["--input-type=module", "-e", OPEN, library, opener, file];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  let startedMs: number | undefined;
  for await (const output of child.stdout.iterator({ destroyOnReturn: false })) {
    startedMs ??= performance.now();
    if (delayMs !== undefined || String(output).includes("storage_converted")) break;
  }
  await sleep(delayMs ?? 0);
  child.kill("SIGKILL");
  const elapsedMs = performance.now() - (startedMs ?? 0);
  expect((await exited)[1]).toBe("SIGKILL");
  return elapsedMs;
}

const recordsOf = (file: string) =>
  Object.entries(storeRows(file)).filter(([table]) => !VOLATILE.includes(table));

describe.each(LAYOUT_1_RELEASES)("a store of %s", (release) => {
  it.each(repeated([release === "cd62eb7" ? "standalone-killed" : "regions-eu1"], STORES))(
    `ST-80 converts whole when killed at ${KILLS} random points: %s`,
    async (name) => {
      const dataDir = unpackReleased(release, name, path.join(folder, release, name));
      const open: Opener = name.startsWith("regions") ? openRegionStorage : openSqliteStorage;
      const original = JSON.stringify(recordsOf(copyStore(dataDir)));
      const random = seededRandom(Number(process.env.SIM_SEED ?? 1) + STORES.indexOf(name));
      let spanMs = await killConversion(copyStore(dataDir), open.name);
      for (let interrupted = 0, tries = 0; interrupted < KILLS; tries += 1) {
        expect(tries, "kills keep missing the conversion").toBeLessThan(100);
        const file = copyStore(dataDir);
        await killConversion(file, open.name, (spanMs * random.below(1_000)) / 1_000);
        if (Number(storeFormat(copyStore(path.dirname(file)))) < 200) interrupted += 1;
        else spanMs *= 0.8;
        const storage = await open({ path: file, threads: "single" });
        const found = await storage.content?.check?.();
        await storage.close();
        expect(found && isValidContent(found), JSON.stringify(found)).toBe(true);
        expect(readdirSync(path.dirname(file))).toEqual(["graph.db", "graph.db.lock.kernel"]);
        revertLayout(file);
        expect(JSON.stringify(recordsOf(file)) === original, "every row is kept").toBe(true);
        rmSync(path.dirname(file), { recursive: true });
      }
    },
  );
});
