import { expect, it } from "vitest";
import { createMemoryStorage } from "../../../pkg/storage/index.ts";
import { create, startPair } from "./deployments.ts";

/**
 * Writes at this interval, with syncs of 2 ms and a network without latency.
 * @returns for each entry, the milliseconds between its append on the primary and on the standby
 */
async function sendingDelays(settings, intervalMs: number): Promise<number[]> {
  const nodes = await startPair(settings);
  nodes.network.setAll({ delayMsMin: 0, delayMsMax: 0 });
  await nodes.time.advance(100);
  nodes.disk("a").syncDelayMs = 2;
  const appendedMs = { a: [], b: [] };
  const first = (await nodes.health("a")).lastIndex;
  for (let ms = 0; ms < 130; ms += 1) {
    if (ms < 100 && ms % intervalMs === 0) void create(nodes, "a", `k${ms}`);
    await nodes.time.advance(1);
    for (const [host, times] of Object.entries(appendedMs)) {
      const { lastIndex } = await nodes.health(host);
      while (times.length < lastIndex - first) times.push(ms);
    }
  }
  expect(appendedMs.b).toHaveLength(100 / intervalMs);
  return appendedMs.b.map((ms, at) => ms - appendedMs.a[at]);
}

it.each([
  ["async", 10, 3],
  ["async", 1, 7],
  ["semi_sync", 1, 0],
  ["sync", 1, 0],
])(
  "HB-52 in %s, with a write every %i ms, an entry is sent within %i ms",
  async (mode, intervalMs, delayMs) => {
    const delays = await sendingDelays({ HA_SYNC_MODE: mode }, intervalMs);
    // The logs are sampled every millisecond.
    expect([delayMs, delayMs - 1]).toContain(Math.max(...delays));
  },
);

it.each([
  ["semi_sync", 0],
  ["sync", 0],
  ["async", 10],
])("HB-52 a primary in %s that is killed under load loses at most %i ms", async (mode, lossMs) => {
  const nodes = await startPair({ HA_SYNC_MODE: mode });
  nodes.network.setAll({ delayMsMin: 1, delayMsMax: 1 });
  nodes.disk("a").syncDelayMs = 2;
  const acknowledgedMs = new Map<string, number>();
  for (let ms = 0; ms < 100; ms += 1) {
    void create(nodes, "a", `k${ms}`).then((result) => {
      if (result === "ok") acknowledgedMs.set(`k${ms}`, nodes.time.monotonicMs());
    });
    await nodes.time.advance(1);
  }
  const killedMs = nodes.time.monotonicMs();
  nodes.kill("a");
  await nodes.until("b is primary", () => nodes.node("b").replicator.isLeader());
  const kept = [...acknowledgedMs].filter(([, atMs]) => atMs <= killedMs - lossMs);
  expect(kept.length).toBeGreaterThan(70);
  for (const [key] of kept) expect(await nodes.has("b", key), key).toBe(true);
});

it.each([
  { entryMs: 0, entriesMax: 512 },
  { entryMs: 1, entriesMax: 64 },
])(
  "the graph's apply batches grow only while they are fast: %o",
  async ({ entryMs, entriesMax }) => {
    const storage = createMemoryStorage();
    const applyBatch = storage.applyBatch.bind(storage);
    const sizes: number[] = [];
    const nodes = await startPair({}, { storage });
    storage.applyBatch = async (entries) => {
      sizes.push(entries.length);
      await new Promise((resolve) => nodes.time.after(entryMs * entries.length, resolve));
      return applyBatch(entries);
    };
    const writes = Array.from({ length: 1_500 }, (_, at) => create(nodes, "a", `k${at}`));
    expect([...new Set(await nodes.run(Promise.all(writes)))]).toEqual(["ok"]);
    expect(Math.max(...sizes)).toBe(entriesMax);
  },
);
