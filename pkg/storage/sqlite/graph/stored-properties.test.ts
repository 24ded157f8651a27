import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Database from "better-sqlite3";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { Entries } from "../../../../test/contract/entries.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { isValidContent } from "../../../replication/ports/index.ts";
import { canonicalText } from "../../canonical.ts";
import { createMemoryStorage } from "../../memory/memory-storage.ts";
import { openSqliteStorage } from "../../open-sqlite-storage.ts";
import { propertiesText, SEAL_BYTES, storedProperties } from "./stored-properties.ts";

const doubles = (length: number) => Array.from({ length }, (_, at) => Math.sin(at + 1));

test("every text survives encoding", async () => {
  const float = fc.oneof(
    { arbitrary: fc.double({ min: -1e3, max: 1e3, noNaN: true }), weight: 30 },
    { arbitrary: fc.float({ noNaN: true, noDefaultInfinity: true }), weight: 1 },
  );
  const list = fc.array(float, { minLength: 16, maxLength: 60 });
  const quotedList = list.map((floats) => `é[${floats.map((one) => one.toFixed(12))}]`);
  const properties = fc.dictionary(fc.string(), fc.oneof(list, quotedList, fc.string()));
  let packed = 0;
  await fc.assert(
    fc.property(properties, (value) => {
      const text = canonicalText(value);
      const stored = storedProperties(text);
      if (typeof stored !== "string") packed += 1;
      expect(propertiesText(stored)).toBe(text);
    }),
  );
  expect(packed).toBeGreaterThan(10);
});

test("a float takes 8 bytes, or 4 if that loses nothing, and short floats stay text", () => {
  for (const [v, width] of [
    [doubles(10_000), 8],
    [doubles(10_000).map(Math.fround), 4],
  ] as const) {
    const text = canonicalText({ v });
    expect(storedProperties(text).length).toBeLessThan(v.length * width + 64);
    expect(propertiesText(storedProperties(text))).toBe(text);
  }
  const short = canonicalText({ v: Array(100).fill(0.1) });
  expect(storedProperties(short)).toBe(short);
});

test("a truncated blob gives another text, and no exception", () => {
  const text = canonicalText({ v: doubles(20) });
  const blob = storedProperties(text) as Buffer;
  for (let end = 0; end < blob.length; end += 1)
    expect(propertiesText(blob.subarray(0, end))).not.toBe(text);
});

test("ST-22 DG-3 binary lists hash as text, are indexed, and a flipped bit is repaired", async () => {
  const folder = mkdtempSync(join(tmpdir(), "stored-properties-"));
  const path = join(folder, "graph.db");
  const storage = await openSqliteStorage({ path, threads: "single" });
  const file = new Database(path);
  onTestFinished(async () => {
    file.close();
    await storage.close();
    rmSync(folder, { recursive: true });
  });
  const [log, memory] = [new Entries(), createMemoryStorage()];
  const properties = { name: "é", v: doubles(20) };
  const entries = [
    log.command([
      { op: "put_node", id: "a", labels: ["L"], properties },
      { op: "put_edge", id: "e", from: "a", to: "a", type: "T", properties },
    ]),
    log.command([{ op: "create_index", label: "L", property: "name" }]),
    log.command([{ op: "patch_node", id: "a", properties: { n: 1 } }]),
    log.command([{ op: "patch_edge", id: "e", properties: { n: 1 } }]),
  ];
  expect(await storage.applyBatch(entries)).toEqual(await memory.applyBatch(entries));
  expect((await storage.recomputeDigest()).shards).toEqual((await memory.digest()).shards);
  const patched = { properties: { ...properties, n: 1 } };
  const query = { label: "L", where: [{ property: "name", value: "é" }], limit: 9 };
  expect((await storage.findNodes(query, NO_POSITION)).items).toMatchObject([patched]);

  const read = () => file.prepare("SELECT properties FROM edges").pluck().get() as Buffer;
  const [intact, flipped] = [read(), read()];
  flipped[40] = (flipped[40] as number) ^ 4;
  file.prepare("UPDATE edges SET properties = ?").run(flipped);
  await expect(storage.getEdge("e", NO_POSITION)).rejects.toThrow("corrupt");
  const check = async () => (await storage.content?.check?.())!;
  await storage.content?.mend?.(await check());
  expect(isValidContent(await check())).toBe(true);
  // A repaired record has no seal, so readers verify its hash.
  expect(read()).toEqual(intact.subarray(SEAL_BYTES));
  expect(await storage.getEdge("e", NO_POSITION)).toMatchObject(patched);
});
