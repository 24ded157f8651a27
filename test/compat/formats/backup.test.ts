import { existsSync } from "node:fs";
import { expect, it } from "vitest";
import { packEntries } from "../../../pkg/backup/entry-codec.js";
import { Repository } from "../../../pkg/backup/index.js";
import { pointName, segmentName } from "../../../pkg/backup/names.js";
import { toLogIndex, toTerm } from "../../../pkg/base/index.js";
import { MemoryBucket } from "../../support/backup/memory-bucket.js";
import { seededRandom } from "../../support/index.js";
import { expectFixture, readFixture } from "./fixture.js";

const ROOT = { id: "000001-9f2c41d7", start: 7, parent: undefined };
const CHILD = { id: "000002-0badcafe", start: 7, parent: ROOT.id };
const AT = { index: 7, term: 1, timeMs: Date.UTC(2026, 2, 1, 14, 5, 6, 789) };
const END = { ...AT, index: 12, term: 2 };
const ORIGIN = { clusterId: "nornicdb", nodeId: "a", model: "graph" };
const ENTRIES = (["command", "noop", "config", "marker", "level"] as const).map((kind, at) => ({
  index: toLogIndex(8 + at),
  term: toTerm(2),
  kind,
  payload: Buffer.from(kind === "noop" ? "" : `{"kind":"${kind}"}`),
}));

/** Compressed bytes depend on the version of Brotli, so the fixture pins what must stay readable. */
it.each([
  ["backup-objects", undefined],
  ["backup-objects-encrypted", "0123456789abcdef0123456789abcdef"],
])("%s: the names are stable, and the objects can be read", async (fixture, key) => {
  const bucket = new MemoryBucket();
  const repository = new Repository(bucket.connect(), key, seededRandom(fixture));
  const snapshot = pointName(ROOT, "snapshot", AT);
  await repository.write(snapshot, { metadata: ORIGIN, body: [Buffer.from("the store")] });
  const segment = { metadata: { digest: "d1" }, body: [packEntries(ENTRIES)] };
  await repository.write(segmentName(CHILD, { ...END, first: 8, commands: 1 }), segment);
  await repository.write(pointName(CHILD, "head", END), { metadata: {}, body: [] });
  if (!existsSync(new URL(`../released/formats/${fixture}.txt`, import.meta.url)))
    expectFixture(fixture, Object.fromEntries(bucket.objects));
  const pinned = readFixture(fixture);
  expect([...bucket.objects.keys()]).toEqual([...pinned.keys()]);
  for (const [name, bytes] of pinned) {
    expect(bucket.objects.get(name)?.subarray(0, 40)).toEqual(bytes.subarray(0, 40));
    bucket.objects.set(name, bytes);
  }
  const [history] = (await repository.catalog()).histories;
  expect(history).toMatchObject({ id: CHILD.id, snapshots: [AT], end: END });
  expect(await repository.read(snapshot)).toEqual({
    metadata: ORIGIN,
    bytes: Buffer.from("the store"),
  });
  expect(await repository.readSegment(history!.segments[0]!)).toEqual({
    entries: ENTRIES,
    digest: "d1",
  });
});
