import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { buffer } from "node:stream/consumers";
import Database from "better-sqlite3";
import * as fc from "fast-check";
import { expect, it, onTestFinished } from "vitest";
import { NO_POSITION } from "../../base/index.ts";
import { FileSnapshots } from "./file-snapshots.ts";

function open(options: object = {}, pageBytes = 4096) {
  const directory = mkdtempSync(path.join(tmpdir(), "file-snapshots-"));
  const file = path.join(directory, "main.db");
  const writer = new Database(file, { timeout: 0 });
  writer.exec(`PRAGMA page_size = ${pageBytes}; PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF;
    CREATE TABLE t (id INTEGER PRIMARY KEY, v)`);
  const snapshots = new FileSnapshots({
    path: file,
    connect: () => new Database(file, { readonly: true }),
    temporaryPath: () => `${file}.spill`,
    ...options,
  });
  onTestFinished(() => {
    writer.close();
    snapshots.closeFile();
    rmSync(directory, { recursive: true });
  });
  const take = () => snapshots.pin().open(NO_POSITION, async () => {});
  return { directory, file, writer, snapshots, take };
}

const rowsOf = (database: Database.Database): string =>
  JSON.stringify(database.prepare("SELECT id, hex(v) FROM t").all());

function expectImage(bytes: Buffer, rows: string): void {
  const image = new Database(bytes);
  expect(image.pragma("integrity_check", { simple: true })).toBe("ok");
  expect(rowsOf(image) === rows).toBe(true);
  image.close();
}

it("SX-18 a snapshot holds the rows at its start, whatever is written and checkpointed", async () => {
  const steps = fc.array(
    fc.constantFrom(
      "INSERT INTO t (v) VALUES (randomblob(9000)), (randomblob(50)), (randomblob(3000))",
      "UPDATE t SET v = randomblob(length(v)) WHERE id % 2",
      "DELETE FROM t WHERE id % 3 = 1",
      "PRAGMA wal_checkpoint(PASSIVE)",
      "PRAGMA wal_checkpoint(TRUNCATE)",
      "VACUUM",
      "take",
      "read",
    ),
    { minLength: 40, maxLength: 60 },
  );
  const property = fc.asyncProperty(
    steps,
    fc.constantFrom(512, 4096, 65_536),
    async (all, size) => {
      const { writer, take } = open({}, size);
      const checks: (() => Promise<void>)[] = [];
      for (const step of all) {
        if (step === "take") {
          const rows = rowsOf(writer);
          const reader = await take();
          checks.push(async () => expectImage(await buffer(reader.chunks()), rows));
        } else if (step === "read") await checks.shift()?.();
        else writer.exec(step);
      }
      for (const check of checks) await check();
    },
  );
  await fc.assert(property, { numRuns: 30 });
});

it("omits an open transaction and the content of free pages", async () => {
  const { writer, take } = open();
  writer.prepare("INSERT INTO t (v) VALUES (?)").run(`${" ".repeat(20_000)}deleted secret`);
  writer.exec(
    "DELETE FROM t; PRAGMA cache_size = 10; BEGIN; INSERT INTO t (v) VALUES (randomblob(200000))",
  );
  const bytes = await buffer((await take()).chunks());
  expect(bytes.includes("deleted secret")).toBe(false);
  expectImage(bytes, "[]");
});

it("keeps the locks that stop another program from removing the -wal file", async () => {
  const { file, take } = open();
  await buffer((await take()).chunks());
  const program = `new (require("better-sqlite3"))(process.argv[1]).exec("SELECT * FROM t").close()`;
  expect(spawnSync(process.execPath, ["-e", program, file]).status).toBe(0);
  expect(statSync(`${file}-wal`).size).toBeGreaterThan(0);
});

it("SX-19 a stalled reader releases the -wal file once that outgrows the unread part", async () => {
  const { directory, writer, snapshots, take } = open();
  writer.exec("INSERT INTO t (v) VALUES (randomblob(2500000))");
  const rows = rowsOf(writer);
  const chunks = (await take()).chunks() as AsyncGenerator<Uint8Array>;
  const first = (await chunks.next()).value;
  snapshots.pace(writer.exec("UPDATE t SET v = randomblob(2500000)"));
  await expect.poll(() => writer.pragma("wal_checkpoint(TRUNCATE)", { simple: true })).toBe(0);
  expect(readdirSync(directory)).toEqual(["main.db", "main.db-shm", "main.db-wal"]);
  expectImage(Buffer.concat([first, await buffer(chunks)]), rows);
});

it("SX-19 near the disk reserve, writes pause in order, and then the snapshot fails", async () => {
  const due: (() => void)[] = [];
  const timers = { after: (_: number, run: () => void) => due.push(run) };
  const { writer, snapshots, take } = open({ reserveBytes: 2 ** 52, timers });
  const reader = await take();
  writer.exec("INSERT INTO t (v) VALUES (1)");
  const order: number[] = [];
  const paused = [1, 2].map(async (batch) => order.push(await snapshots.pace(batch)));
  await new Promise(setImmediate);
  expect(order).toEqual([]);
  due.pop()?.();
  await Promise.all(paused);
  expect(order).toEqual([1, 2]);
  snapshots.pace(writer.exec("UPDATE t SET v = randomblob(2000000)"));
  expect(writer.pragma("wal_checkpoint(TRUNCATE)", { simple: true })).toBe(0);
  await expect(buffer(reader.chunks())).rejects.toMatchObject({ code: "STORAGE_FULL" });
});
