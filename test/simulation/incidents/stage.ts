/** Writes a model as real log files and backup objects, and reads them with the product's code. */

import { packEntries } from "../../../pkg/backup/entry-codec.ts";
import { encodeIdentity, FIRST_TENURE } from "../../../pkg/backup/identity.ts";
import { identityName, pointName, segmentName } from "../../../pkg/backup/names.ts";
import { Repository } from "../../../pkg/backup/repository.ts";
import { type NodeId, type Position, toLogIndex, toTerm } from "../../../pkg/base/index.ts";
import type { Health } from "../../../pkg/replication/health-types.ts";
import { type History, writeStoredHistory } from "../../../pkg/replication/history/index.ts";
import type { Entry } from "../../../pkg/replication/ports/index.ts";
import { noMetrics, silentLogger } from "../../../pkg/runtime/index.ts";
import { openSegmentedLog } from "../../../pkg/wal/index.ts";
import { BackupCopies } from "../../../pkg/wiring/copies/backup-copies.ts";
import type { Copies, Copy } from "../../../pkg/wiring/copies/copy.ts";
import {
  type DirectoryCopies,
  directoryCopies,
  type StoreCheck,
} from "../../../pkg/wiring/copies/directory-copies.ts";
import { type Inventory, verifyBackup } from "../../../pkg/wiring/copies/inventory.ts";
import { peerCopies } from "../../../pkg/wiring/copies/peer-copies.ts";
import type { MemberReport } from "../../../pkg/wiring/survey-members.ts";
import { MemoryBucket, unavailable } from "../../support/backup/memory-bucket.ts";
import { seededRandom } from "../../support/index.ts";
import { entry, hardState, newLogFixture } from "../log-fixture.ts";
import {
  type Backup,
  committedOf,
  type Disk,
  type Line,
  type Member,
  type Model,
} from "./model.ts";

export const SET_ASIDE = "rejoin-1";

export async function stage(model: Model): Promise<Inventory> {
  const { mode, members } = model;
  const [{ id: self, disk, setAside }, ...others] = members;
  const inventory: Inventory = {
    self,
    mode,
    node: await stageDisk(model, disk, { place: "node", holder: self }),
    setAside: setAside
      ? [await stageDisk(model, setAside, { place: "set-aside", holder: SET_ASIDE })]
      : [],
    backup: model.backup ? await stageBackup(model.backup) : { copies: [], unknown: [] },
    peers: others.map((member) => peerCopies(reportOf(model, member))),
    quorums: mode === "raft" || mode === "multi_region" ? [members.map(({ id }) => id)] : [],
    isRestored: false,
  };
  await verifyBackup(inventory);
  return inventory;
}

function historyOf(line: Line): History {
  const timelines = line.flatMap(({ term, timeline: id, cause }, at) =>
    id === line[at - 1]?.timeline ? [] : { first: at + 1, term, id, writer: null, cause },
  );
  return {
    origin: line[0] ? { id: line[0].timeline, first: 1, isFinal: true } : null,
    timelines,
    last: line.length,
  };
}

const positionOf = (line: Line, index: number): Position => ({
  index: toLogIndex(index),
  term: toTerm(line[index - 1]?.term ?? 0),
});
const entriesOf = (line: Line): Entry[] =>
  line.map(({ id, term, isWrite }, at) => ({
    ...entry(at + 1, term, id),
    kind: isWrite ? "command" : "noop",
  }));

async function stageDisk(
  { isOpaque }: Model,
  disk: Disk,
  owner: Pick<Copy, "place" | "holder">,
): Promise<DirectoryCopies> {
  const { line, base, applied, hole } = disk;
  const { disk: fileSystem, time: clock } = newLogFixture(1);
  const location = { fileSystem, directory: "/node" };
  await fileSystem.makeDirectory("/node");
  if (line.length > 0) await writeStoredHistory(location, historyOf(line));
  if (disk.log !== "lost") {
    const ports = { fileSystem, clock, logger: silentLogger, metrics: noMetrics };
    const log = await openSegmentedLog({
      ...ports,
      directory: "/node/wal",
      clusterId: "c",
      segmentBytesMax: 700,
    });
    log.saveHardState(hardState(line.at(-1)?.term ?? 0, 0, null));
    await log.sync();
    if (base > 0) await log.reset(positionOf(line, base));
    for (const one of entriesOf(line).slice(base)) {
      log.append([one]);
      await log.sync();
    }
    log.saveHardState({ ...log.hardState, commit: toLogIndex(Math.max(base, applied)) });
    await log.sync();
    await log.close();
    for (const [path, bytes] of hole > 0 ? fileSystem.snapshotFiles() : []) {
      const offset = Buffer.from(bytes).indexOf(line[hole - 1]?.id as string);
      if (offset >= 0) fileSystem.corrupt(path, offset, 1);
    }
  }
  const position = positionOf(line, disk.store === "lost" ? 0 : applied);
  const store: StoreCheck =
    disk.store === "corrupt"
      ? { state: "corrupt", reason: "bad page" }
      : { state: "valid", position };
  return directoryCopies(location, owner, isOpaque ? { state: "opaque" } : store);
}

async function stageBackup({ line, objects, isReachable }: Backup): Promise<Copies> {
  const bucket = new MemoryBucket();
  const store = bucket.connect(isReachable ? undefined : () => Promise.reject(unavailable()));
  const repository = new Repository(store, undefined, seededRandom(1));
  if (!isReachable) return BackupCopies.list(repository);
  const timeline = { id: "000001-00000000", start: objects[0]?.last ?? 0, parent: undefined };
  const pointAt = (index: number) => ({ ...positionOf(line, index), timeMs: index });
  const identity = {
    clusterId: "c",
    history: historyOf(line),
    retentionMs: 1,
    tenure: FIRST_TENURE,
  };
  await repository.writePlain(identityName(timeline), encodeIdentity(identity));
  await repository.writePlain(pointName(timeline, "head", pointAt(line.length)), {});
  for (const { after, last, fate } of objects.filter((one) => one.fate !== "lost")) {
    const entries = entriesOf(line).slice(after, last);
    const commands = entries.filter(({ kind }) => kind === "command").length;
    const name =
      after === undefined
        ? pointName(timeline, "snapshot", pointAt(last))
        : segmentName(timeline, { ...pointAt(last), first: after + 1, commands });
    await repository.writePlain(name, {}, [packEntries(entries)]);
    const bytes = bucket.objects.get(name) as Buffer;
    if (fate === "corrupt") bytes.fill(0x55, bytes.length - 8);
  }
  return BackupCopies.list(repository);
}

function reportOf(
  { mode }: Model,
  { id, state, disk: { line, base, applied } }: Member,
): MemberReport {
  const seed = { id: id as NodeId, address: id };
  if (state === "silent" || state === "refusing")
    return { seed, error: state, isRefusal: state === "refusing" };
  const indexes = {
    firstIndex: base + 1,
    lastIndex: line.length,
    commitIndex: committedOf(line),
    appliedIndex: applied,
  };
  const health = {
    ...indexes,
    mode,
    peers: [],
    nodeId: id,
    isLeader: state === "leader",
  } as Health;
  const lastWrite = Math.max(base, line.findLastIndex(({ isWrite }) => isWrite) + 1);
  return { seed, health, log: { history: historyOf(line), lastWrite } };
}
