import { describe, expect, it } from "vitest";
import { Merger } from "../../../pkg/backup/archive/merger.ts";
import { packEntries, segmentMetadata } from "../../../pkg/backup/entry-codec.ts";
import { Repository } from "../../../pkg/backup/index.ts";
import { segmentName } from "../../../pkg/backup/names.ts";
import { toLogIndex } from "../../../pkg/base/index.ts";
import { unavailable } from "../../support/backup/memory-bucket.ts";
import { useSmallBackupLimits } from "../../support/backup/small-limits.ts";
import { seededRandom } from "../../support/index.ts";
import { MINUTE_MS, SteadyLoad } from "./steady-load.ts";

async function running(ms: number, load = new SteadyLoad()): Promise<SteadyLoad> {
  load.elect();
  await load.time.advance(ms);
  return load;
}

const namesOf = ({ bucket }: SteadyLoad, kind: string) =>
  [...bucket.objects.keys()].filter((name) => name.includes(`/${kind}-`)).sort();
const firstOf = async (load: SteadyLoad) => (await load.verify())[0];

function denyDeletes(request: string): void {
  if (request.startsWith("DELETE")) throw unavailable();
}

it("BK-14 a merged segment keeps the outcomes of its parts", async () => {
  const load = await running(5_000);
  const repository = load.reader();
  const [timeline] = (await repository.catalog()).timelines;
  const parts = timeline.segments.slice(-3);
  const expected: number[] = [];
  for (const [at, part] of parts.entries()) {
    const { entries, digest } = await repository.readSegment(part);
    // The middle part has none, like a segment of 0.4.0.
    const outcomes = entries.map(({ index }) => (at === 1 ? 0 : -index));
    expected.push(...outcomes);
    await repository.store.delete(part.name);
    const metadata = segmentMetadata(digest, outcomes);
    await repository.write(part.name, { metadata, body: [packEntries(entries)] });
  }
  await new Merger(repository, () => false).execute({ kind: "merge", timeline, parts });
  for (const { name } of parts) await repository.store.delete(name);
  const merged = (await repository.catalog()).timelines[0].segments.at(-1);
  const { entries } = await repository.readSegment(merged);
  expect(entries.map(({ outcome }) => outcome)).toEqual(expected);
});

it("BK-14 BK-15 neither the objects nor a leader's first requests grow with the uploads", async () => {
  const load = await running(10 * MINUTE_MS);
  expect(load.objectsMax).toBeLessThan(400);
  for (let term = 0; term < 25; term += 1) await running(2_000, load);
  expect(Math.max(...load.startRequests.slice(1))).toBeLessThanOrEqual(8);
  expect(load.lagMsMax).toBeLessThanOrEqual(520);
  expect(await firstOf(load)).toBe(0);
});

describe("with small limits", () => {
  useSmallBackupLimits();

  it("BK-14 a kill before any request of a merge loses nothing", async () => {
    const load = await running(1_000);
    const killedAt = new Set<string>();
    for (let requests = 2; requests < 45; requests += 1) {
      let left = requests;
      load.onRequest = (request) => {
        const first = Number(/\/log-(\d+)/.exec(request)?.[1]);
        if (!(first < (load.progress?.archived?.index ?? 0) - 3)) return;
        left -= 1;
        if (left !== 0) return;
        killedAt.add(request.split(" ")[0] as string);
        load.elect();
      };
      await load.time.runUntil(() => left <= 0, { ticksMax: 100_000 });
      expect(await firstOf(load)).toBe(0);
    }
    expect([...killedAt].sort()).toEqual(["DELETE", "GET", "PUT"]);
    expect(new Set(load.events)).toEqual(new Set(["backup_started"]));
  });

  it("BK-14 a restore and a listing survive the merging of what they have seen", async () => {
    const load = await running(20_000);
    const listed = await load.reader().catalog();
    await load.time.advance(MINUTE_MS);
    expect(namesOf(load, "log")).not.toContain(listed.timelines[0]?.segments.at(-1)?.name);
    expect((await load.verify(listed))[0]).toBe(0);
    load.bucket.pageObjects = load.bucket.objects.size - 4;
    let pages = 0;
    const slow = load.bucket.connect(async (phase) => {
      if (phase === "response" && ++pages === 1) await load.time.advance(MINUTE_MS);
    });
    const torn = await new Repository(slow, undefined, seededRandom("reader")).catalog();
    expect((await load.verify(torn))[1]).toBeGreaterThan(650);
  });

  it("BK-2 BK-14 a segment that a deposed leader merged across a fork counts up to the fork", async () => {
    const load = new SteadyLoad({ snapshotIntervalMs: 20_000, appendOnly: true });
    await running(3_000, await running(3_000, load));
    const repository = load.reader();
    const parent = (await repository.catalog()).timelines[0]!;
    const contents = await Promise.all(parent.segments.map((one) => repository.readSegment(one)));
    const entries = contents.flatMap((content) => content.entries);
    entries.push({ ...entries[0]!, index: toLogIndex(entries.length + 1) });
    const range = { ...parent.segments.at(-1)!, first: 1, index: entries.length };
    const content = { metadata: { digest: "lost" }, body: [packEntries(entries)] };
    await repository.write(segmentName(parent, range), content);
    for (const { name } of parent.segments) load.bucket.objects.delete(name);
    load.schedule.appendOnly = false;
    expect(await firstOf(await running(30_000, load))).toBe(0);
  });

  it("BK-5 BK-14 merges keep the retention window", async () => {
    const load = new SteadyLoad({ snapshotIntervalMs: 20_000, retentionMs: MINUTE_MS });
    await running(50_100, load);
    await load.time.advance(2 * MINUTE_MS);
    const [first, last] = await load.verify();
    expect([first > 0, last - first >= 300, load.bucket.objects.size < 50]).toEqual([
      true,
      true,
      true,
    ]);
  });

  it("BK-15 an append-only backup deletes nothing, and a new leader lists only its end", async () => {
    const load = new SteadyLoad({ appendOnly: true, retentionMs: 0, snapshotIntervalMs: 30_000 });
    load.onRequest = denyDeletes;
    load.bucket.pageObjects = 16;
    for (let term = 0; term < 4; term += 1) await running(MINUTE_MS, load);
    // BK-32: a leader without a key also reads one header, to see whether the backup is encrypted.
    expect(Math.max(...load.startRequests.slice(1))).toBeLessThanOrEqual(10);
    for (const name of load.bucket.objects.keys())
      if (name.includes("manifest")) load.bucket.objects.set(name, Buffer.from("corrupt"));
    await running(5_000, await running(5_000, load));
    expect(load.startRequests.slice(-2).map((count) => count > 20)).toEqual([true, false]);
    expect(new Set(load.events)).toEqual(new Set(["backup_started", "backup_snapshot"]));
    expect(await firstOf(load)).toBe(0);
  });

  it("reports a key that may not delete once, names the setting, and keeps uploading", async () => {
    const load = new SteadyLoad();
    load.onRequest = denyDeletes;
    await running(15_000, load);
    for (let second = 0; second < 60; second += 1) {
      await load.time.advance(1_000);
      expect(load.progress?.error).toContain("NORNICDB_BACKUP_APPEND_ONLY");
    }
    expect(load.events).toEqual(["backup_started", "backup_failed"]);
    expect(load.lagMsMax).toBeLessThanOrEqual(520);
    load.onRequest = () => {};
    await load.time.advance(20_000);
    expect(load.progress?.error).toBeNull();
  });

  it.each([
    ["snapshot", "deleted", false],
    ["snapshot", "truncated", false],
    ["log", "deleted", false],
    ["log", "truncated", false],
    ["snapshot", "deleted", true],
    ["log", "deleted", true],
  ])(
    "BK-16 fails until a %s that was %s is replaced (append-only: %s)",
    async (kind, defect, appendOnly) => {
      const load = await running(appendOnly ? 20_000 : 3_000, new SteadyLoad({ appendOnly }));
      const { objects } = load.bucket;
      const name = namesOf(load, kind)[0] as string;
      if (defect === "deleted") objects.delete(name);
      else objects.set(name, (objects.get(name) as Buffer).subarray(0, -1));
      load.onRequest = (request) => {
        if (/^PUT .*snapshot/.test(request)) throw unavailable();
      };
      await load.time.advance(15_000);
      expect(load.progress).toMatchObject({ error: expect.any(String), archived: null });
      load.onRequest = () => {};
      await load.time.advance(15_000);
      expect(load.progress?.error).toBeNull();
      expect(await firstOf(load)).toBeGreaterThan(0);
    },
  );

  it("BK-16 warns of entries that are missing before the newest snapshot", async () => {
    const load = await running(40_000, new SteadyLoad({ snapshotIntervalMs: 10_000 }));
    load.bucket.objects.delete(namesOf(load, "log")[0] as string);
    await load.time.advance(10_000);
    const warnings = [expect.stringMatching(/^the entries 1 to \d+ are missing/)];
    expect(load.progress).toMatchObject({ error: null, warnings });
  });
});
