import { expect, it } from "vitest";
import { encodeOutcomes, withOutcomes } from "../../../pkg/backup/entry-codec.ts";
import { toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import { readIdentity } from "../../../pkg/data-dir/identity.ts";
import { encodeAbort, toAborted } from "../../../pkg/replication/abort/abort-entry.ts";
import { BoundFiles } from "../../../pkg/replication/abort/bound-files.ts";
import { encodeHistory } from "../../../pkg/replication/history/codec.ts";
import { OutcomeLog } from "../../../pkg/replication/outcomes/outcome-log.ts";
import {
  decodeLevel,
  encodeLevel,
  type RaisedLevel,
} from "../../../pkg/replication/ports/format-level.ts";
import { filesUnder } from "../../../pkg/replication/set-aside/inventory.ts";
import { ProgressFile } from "../../../pkg/replication/skip/apply-progress.ts";
import { SkipList, skipOf } from "../../../pkg/replication/skip/skip-list.ts";
import { readChunks, replaceFile } from "../../../pkg/runtime/files.ts";
import { silentLogger } from "../../../pkg/runtime/index.ts";
import { withoutLongResults } from "../../../pkg/storage/sqlite/history-retention.ts";
import { SimDisk, seededRandom, VirtualTime } from "../../support/index.ts";
import { expectFixture, readFixture } from "./fixture.ts";

it("version entries, recorded outcomes and skips keep their bytes", async () => {
  const time = new VirtualTime();
  const fileSystem = new SimDisk({ time, random: seededRandom(1) });
  const index = toLogIndex(1);
  const payload = Buffer.from('{"Type":128,"Data":"MQ==","RequestID":"r"}');
  const entry = { index, term: toTerm(2), kind: "command", payload } as const;
  const write = async () => {
    const outcomes = await OutcomeLog.open({
      fileSystem,
      replicationDir: "/r",
      isStandalone: false,
      logger: silentLogger,
    });
    outcomes.clear(7);
    outcomes.record(entry, { index, replayed: false, ok: true, value: "1" });
    outcomes.write();
    await new SkipList(fileSystem, "/r").add(skipOf(entry));
    new ProgressFile(fileSystem, "/r", { applied: 3, failed: { from: 4, to: 6 } }).close();
    // Only read: no release after 0.9.0 writes an identity of format 2.
    await replaceFile(
      fileSystem,
      "/r/node.json",
      readFixture("state-machine-upgrades").get("/r/node.json") as Buffer,
    );
  };
  await time.run(write(), { ticksMax: 1_000 });
  expect(readIdentity(fileSystem, "/r/node.json")).toEqual({
    nodeId: "a",
    clusterId: "c",
    diskId: "d",
  });
  const files = filesUnder(fileSystem, "/r").map((path) => [
    path,
    Buffer.concat([...readChunks(fileSystem, path)]),
  ]);
  expectFixture("state-machine-upgrades", {
    ...Object.fromEntries(files),
    version: encodeLevel(8, undefined, { version: 2 }),
  });
  expect(decodeLevel(readFixture("state-machine-upgrades").get("version") as Buffer)).toEqual({
    level: 8,
    version: 2,
  });
});

it("the entries of level 9 keep their bytes", () => {
  const rules: Record<string, Omit<RaisedLevel, "level">> = {
    level: {},
    commands: { commands: ["add", "set"] },
    "first command": { commands: ["set"], command: new Uint8Array(Buffer.from('{"Type":128}')) },
    "any command": { commands: null },
    version: { version: 2, checked: true },
  };
  const cases = Object.entries(rules);
  expectFixture(
    "level-9",
    Object.fromEntries(
      cases.map(([name, { command, ...one }]) => [name, encodeLevel(9, command, one)]),
    ),
  );
  for (const [name, one] of cases)
    expect(decodeLevel(readFixture("level-9").get(name) as Buffer)).toEqual({ level: 9, ...one });
});

it("the outcomes of a backup segment keep their bytes", () => {
  expectFixture("backup-outcomes", { outcomes: encodeOutcomes([-3, undefined, 4]) as string });
  const entry = {
    index: toLogIndex(1),
    term: toTerm(1),
    kind: "noop",
    payload: Buffer.alloc(0),
  } as const;
  const decoded = withOutcomes(
    [entry, entry, entry],
    String(readFixture("backup-outcomes").get("outcomes")),
  );
  expect(decoded.map(({ outcome }) => outcome)).toEqual([-3, 0, 4]);
});

it("the expired results of level 9 keep their bytes", () => {
  const created = new Array(10).fill({ op: "put_node", id: "a", outcome: "created", version: 5 });
  const values = [created, [...created, { op: "note", text: '{"asked":1}' }], created.slice(0, 1)];
  const { results } = withoutLongResults({
    requests: JSON.stringify([5, "batch", 0, 6, "transaction", 0, 7, "single", 0]),
    results: JSON.stringify(values.map((value) => ({ ok: true, value, request: 1 }))),
  } as never);
  expectFixture("expired-results", { results });
});

it("an abort and the command that it leaves in a backup keep their bytes", () => {
  const payload = Buffer.from('{"Type":128,"Data":"MQ==","RequestID":"r"}');
  const entry = { index: toLogIndex(1), term: toTerm(2), kind: "command", payload } as const;
  const first = {
    ...entry,
    kind: "level",
    payload: encodeLevel(10, payload, { commands: ["a"] }),
  } as const;
  expectFixture("aborted-commands", {
    abort: encodeAbort({ index: 1, reason: "bug" }),
    command: toAborted(entry, "bug").payload,
    "first command": toAborted(first, "bug").payload,
  });
});

it("a timeline's code identity and the stored bounds keep their bytes", async () => {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(1) });
  await time.run(disk.makeDirectory("/r/apply"), { ticksMax: 1_000 });
  await time.run(new BoundFiles(disk, "/r").write("stopped", { bounds: { t: 4 } }), {
    ticksMax: 1_000,
  });
  const timeline = {
    first: 3,
    term: 2,
    id: "t",
    writer: "a",
    cause: "election",
    code: { id: "c", applied: 1 },
  } as const;
  expectFixture("abort-evidence", {
    history: JSON.stringify(encodeHistory({ origin: null, timelines: [timeline], last: 5 })),
    bounds: Buffer.concat([...readChunks(disk, "/r/apply/stopped.json")]),
  });
});
