import { existsSync, mkdtempDisposableSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it } from "vitest";
import { EncryptionRecord } from "../../../pkg/backup/archive/encryption-record.ts";
import { packEntries } from "../../../pkg/backup/entry-codec.ts";
import { encodeIdentity, FIRST_TENURE, type Identity } from "../../../pkg/backup/identity.ts";
import { Repository } from "../../../pkg/backup/index.ts";
import { readManifest, writeManifest } from "../../../pkg/backup/manifest.ts";
import {
  contestName,
  identityName,
  pointName,
  replacementName,
  segmentName,
  WRITER_NAME,
} from "../../../pkg/backup/names.ts";
import { toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/file-system.ts";
import { MemoryBucket } from "../../support/backup/memory-bucket.ts";
import { seededRandom } from "../../support/index.ts";
import { expectFixture, readFixture } from "./fixture.ts";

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

it("backup-ownership: the names are stable, and the objects can be read without the key", async () => {
  const id = "00112233445566aa";
  const identity: Identity = {
    clusterId: "nornicdb",
    history: {
      origin: { id: "8899aabbccddeeff", first: 1, isFinal: true },
      timelines: [{ first: 1, term: 1, id, writer: "a", cause: "start" }],
      last: 7,
    },
    retentionMs: 1_000,
    tenure: { generation: 3, settled: 2, replacedAtMs: 5, provisionalAtMs: 4, restores: [id] },
  };
  const contest = { replacedAtMs: 5, timeMs: AT.timeMs };
  const bucket = new MemoryBucket();
  const repository = new Repository(bucket.connect(), "k".repeat(32), seededRandom("ownership"));
  await repository.writePlain(identityName(ROOT), encodeIdentity(identity));
  await repository.write(pointName(ROOT, "head", AT), { metadata: {}, body: [] });
  await repository.writePlain(WRITER_NAME, { writer: `${ROOT.id}/1` });
  await repository.writePlain(contestName(contest), {});
  await repository.writePlain(replacementName(id), {});
  if (!existsSync(new URL("../released/formats/backup-ownership.txt", import.meta.url)))
    expectFixture("backup-ownership", Object.fromEntries(bucket.objects));
  const pinned = readFixture("backup-ownership");
  expect([...bucket.objects.keys()]).toEqual([...pinned.keys()]);
  for (const [name, bytes] of pinned) bucket.objects.set(name, bytes);
  const reader = new Repository(bucket.connect(), undefined, seededRandom("reader"));
  expect(await reader.catalog()).toMatchObject({
    histories: [{ identity }],
    contests: [contest],
    replacements: [id],
  });
  expect(await reader.readPlain(WRITER_NAME)).toEqual({ writer: `${ROOT.id}/1` });
});

it("backup-manifest: it can be read without the key", async () => {
  const history = { origin: null, timelines: [], last: 0 };
  const identity = { clusterId: "nornicdb", history, retentionMs: 1_000, tenure: FIRST_TENURE };
  const log = segmentName(ROOT, { ...END, first: 8, commands: 1 });
  const manifest = {
    directory: `${ROOT.id}-at-7`,
    writer: "00112233445566aa",
    cursor: { head: pointName(ROOT, "head", END), log },
    identities: new Map([[ROOT.id, identity]]),
    summary: [{ name: log, sizeBytes: 9 }],
  };
  const bucket = new MemoryBucket();
  const repository = new Repository(bucket.connect(), "k".repeat(32), seededRandom("manifest"));
  await writeManifest(repository, manifest);
  if (!existsSync(new URL("../released/formats/backup-manifest.txt", import.meta.url)))
    expectFixture("backup-manifest", Object.fromEntries(bucket.objects));
  bucket.objects.clear();
  for (const [name, bytes] of readFixture("backup-manifest")) bucket.objects.set(name, bytes);
  expect(await readManifest(repository.withoutKey())).toEqual(manifest);
});

it("the record of an encrypted backup keeps its bytes", async () => {
  using directory = mkdtempDisposableSync(path.join(tmpdir(), "formats-"));
  await new EncryptionRecord(nodeFileSystem(), directory.path, "file:///backup").write();
  const record = readFileSync(path.join(directory.path, "backup-encrypted.json"));
  expectFixture("backup-encrypted", { record });
});
