import { expect, it } from "vitest";
import { type NodeId, toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import { loadOrCreateIdentity } from "../../../pkg/data-dir/identity.ts";
import { RecordFiles } from "../../../pkg/replication/arbiter/witness/record-files.ts";
import { FailoverLog } from "../../../pkg/replication/failover-log.ts";
import { FailoverPause } from "../../../pkg/replication/ha-standby/failover-pause.ts";
import { InstallMarker } from "../../../pkg/replication/ha-standby/install-marker.ts";
import { PromiseFile } from "../../../pkg/replication/peers/promise-file.ts";
import { type Entry, encodeLevel } from "../../../pkg/replication/ports/index.ts";
import {
  encodeMembership,
  type Membership,
} from "../../../pkg/replication/raft/core/membership.ts";
import { MembersFile } from "../../../pkg/replication/raft/membership/members-file.ts";
import { SalvageFiles } from "../../../pkg/replication/salvage/salvage-files.ts";
import { encodeSnapshot } from "../../../pkg/replication/snapshot/container.ts";
import { StagedFile } from "../../../pkg/replication/snapshot/staged-file.ts";
import type { Marker } from "../../../pkg/replication/verification/core/messages.ts";
import { decodeMarker, encodeMarker } from "../../../pkg/replication/verification/wire.ts";
import { type FileSystem, noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { encodeCommand } from "../../../pkg/transport/codec/command.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import { SimDisk, seededRandom, VirtualTime } from "../../support/index.ts";
import { type Cases, expectFixture, readFixture } from "./fixture.ts";

const [N1, N2, N3] = ["n1", "n2", "n3"] as [NodeId, NodeId, NodeId];
const position = { index: toLogIndex(9), term: toTerm(3) };
const epoch = toTerm(4);
const MEMBERSHIP: Membership = {
  voters: [{ id: N1, address: "a:1", disk: "d1" }],
  outgoing: [{ id: N2, address: "b:1", disk: null }],
  learners: [{ id: N3, address: "c:1", disk: "d3", promote: true }],
};
const COMMAND = encodeCommand({
  type: 7,
  data: Buffer.from("{}"),
  timestamp: "2026-01-02T03:04:05Z",
  requestId: "r<1>",
});

function readFiles(fileSystem: FileSystem, directory: string): Cases {
  const files: Cases = {};
  for (const name of [...fileSystem.list(directory)].sort()) {
    const file = fileSystem.open(`${directory}/${name}`, "read");
    const bytes = new Uint8Array(file.sizeBytes());
    file.read(bytes, 0);
    file.close();
    files[name] = bytes;
  }
  return files;
}

it("the small files of a data directory keep their names and bytes", async () => {
  const time = new VirtualTime();
  const fileSystem = new SimDisk({ time, random: seededRandom(3) });
  const directory = "/data";
  const deps = { fileSystem, directory, clock: time, timers: time, logger: silentLogger };
  const write = async () => {
    const random = Object.create(seededRandom(1), {
      bytes: { value: (count: number) => new Uint8Array(count).fill(7) },
    });
    await loadOrCreateIdentity({ nodeId: N1, clusterId: "c1" }, directory, { fileSystem, random });
    await new MembersFile(fileSystem, directory).write({
      configs: [{ index: toLogIndex(2), membership: MEMBERSHIP }],
      installing: position,
    });
    await new InstallMarker(fileSystem, directory).write(position);
    const lease = { epoch, holder: N1, inSync: [N2], ttlMs: 900, released: false };
    await new RecordFiles(directory, fileSystem).write("witness", lease);

    await PromiseFile.open({ ...deps, log: { last: position } }, 5_000, 1_000);

    const history = FailoverLog.open(deps);
    history.record({ event: "rejoined", epoch, cause: "why", entries: 2, salvage: "s1" });
    await history.close();

    const pause = FailoverPause.open({ ...deps, metrics: noMetrics });
    pause.bind({ hold: () => {}, others: async () => [] });
    await pause.handlers["pause failover"]({ for_ms: 1_000 });

    const salvage = new SalvageFiles(deps);
    const entry: Entry = { ...position, kind: "command", payload: COMMAND };
    const origin = { node: N1, primary: N2, epoch, first: position, last: position.index };
    const id = await salvage.write(origin, () => [entry]);
    const journal = salvage.openJournal(id);
    journal.add([{ from: 9, to: 12, unchanged: { "n:a": 5 } }]);
    await journal.close();
    const withJournal = readFiles(fileSystem, directory);
    await salvage.markReplayed(id);

    const staged = StagedFile.create(fileSystem, `${directory}/staged`, {
      from: N2,
      offer: {
        id: "s1",
        term: epoch,
        position,
        sizeBytes: 2,
        chunkBytes: 2,
        force: true,
        config: null,
      },
    });
    staged.write(Buffer.from("ab"));
    staged.close();
    return { ...withJournal, ...readFiles(fileSystem, directory) };
  };
  expectFixture("data-directory", await time.run(write(), { ticksMax: 10_000 }));
});

it("a WAL segment keeps its bytes", async () => {
  const clock = new VirtualTime();
  const fileSystem = new SimDisk({ time: clock, random: seededRandom(3) });
  const write = async () => {
    const deps = { fileSystem, clock, logger: silentLogger, metrics: noMetrics };
    const wal = await openSegmentedLog({ ...deps, directory: "/wal", clusterId: "c1" });
    const kinds = ["noop", "command", "config", "marker", "level"] as const;
    wal.append(
      kinds.map((kind, at) => ({
        index: toLogIndex(at + 1),
        term: epoch,
        kind,
        payload: Buffer.from(kind),
      })),
    );
    wal.saveHardState({ term: epoch, votedFor: N1, commit: toLogIndex(2), epoch: 1 });
    await wal.sync();
    wal.truncateSuffix(toLogIndex(5));
    await wal.sync();
    await wal.close();
  };
  await clock.run(write(), { ticksMax: 10_000 });
  expectFixture("wal-segment", readFiles(fileSystem, "/wal"));
});

it("the snapshot container keeps its bytes", async () => {
  async function* body() {
    yield Buffer.from("body");
  }
  const chunks: Uint8Array[] = [];
  for await (const chunk of encodeSnapshot(
    { clusterId: "c1", nodeId: N1, position, createdAt: 5, storage: "sqlite" },
    body(),
  ))
    chunks.push(chunk);
  expectFixture("snapshot-container", { container: Buffer.concat(chunks) });
});

it("the payloads of log entries keep their bytes", () => {
  const markers: Record<string, Marker> = {
    "compare marker": { id: "m", action: "compare" },
    "repair marker": { id: "m", action: "repair", node: N1, keys: ["n:a"] },
    "sync marker": { id: "m", action: "sync", node: N1, source: N2 },
  };
  expectFixture("entry-payloads", {
    command: COMMAND,
    membership: encodeMembership(MEMBERSHIP),
    level: encodeLevel(2),
    "level with a command": encodeLevel(2, COMMAND),
    ...Object.fromEntries(Object.entries(markers).map(([name, one]) => [name, encodeMarker(one)])),
  });
  const pinned = readFixture("entry-payloads");
  for (const [name, marker] of Object.entries(markers))
    expect(decodeMarker(pinned.get(name) as Buffer)).toEqual(marker);
});
