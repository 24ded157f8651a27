import { digestHash } from "../../../../pkg/backup/entry-codec.ts";
import { batchesOf, originOf, replay } from "../../../../pkg/backup/recovery/replay.ts";
import type { SegmentContent } from "../../../../pkg/backup/repository.ts";
import {
  invariant,
  NO_POSITION,
  type Position,
  toLogIndex,
  toTerm,
} from "../../../../pkg/base/index.ts";
import { isActiveActive } from "../../../../pkg/config/config.ts";
import type { LoadedConfig } from "../../../../pkg/config/index.ts";
import { peekIdentity } from "../../../../pkg/data-dir/identity.ts";
import { databaseFile } from "../../../../pkg/data-dir/layout.ts";
import { STORED_GRAPH, storedKind } from "../../../../pkg/data-dir/stored-kinds.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import type { SqliteStorage } from "../../../../pkg/storage/index.ts";
import type { BackupCopies } from "../../../../pkg/wiring/copies/backup-copies.ts";
import type { Copies, Copy } from "../../../../pkg/wiring/copies/copy.ts";
import { type Chain, endOf } from "../../../../pkg/wiring/copies/select-chain.ts";
import { backupContent } from "../../../../pkg/wiring/restore/stage-application.ts";
import { EXIT } from "../../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { isGraphModel } from "../backup/open-backup.ts";
import { type RestoreOptions, snapshotSource } from "../snapshot/restore.ts";
import { saveState } from "../snapshot/save.ts";
import { type StateOptions, withStoppedNode } from "../stopped-state.ts";
import { setAsideDirectories } from "./local-copies.ts";

type Source = RestoreOptions["source"];

interface ChainDeps {
  readonly loaded: LoadedConfig;
  readonly options: StateOptions;
  readonly io: Io;
  readonly backup: Copies;
  /** Holds the snapshot of a store while its directory is replaced. */
  readonly interimFile: string;
}

/** The input of a restore that loads the chain's state, and then applies its entries. */
export async function chainSource(deps: ChainDeps, chain: Chain): Promise<Source> {
  const base = await baseSource(deps, chain[0] as Copy);
  if (chain.every(({ kind }) => kind === "state")) return base;
  const history = endOf(chain);
  async function* segments(): AsyncGenerator<SegmentContent> {
    for (const [at, copy] of chain.entries())
      yield* copy.read?.(endOf(chain.slice(0, at)).last, copy.history.last) ?? [];
  }
  if ("application" in base) {
    const position = {
      index: toLogIndex(history.last),
      term: toTerm(history.timelines.at(-1)?.term ?? 0),
    };
    return { ...base, history, position, segments };
  }
  const load = async (storage: SqliteStorage): Promise<Position> => {
    await base.load(storage);
    for await (const segment of segments()) await applySegment(storage, segment, deps.io);
    const position = await storage.getWALPosition();
    invariant(position.index === history.last, "a replay reaches the end of its chain");
    return position;
  };
  return { ...base, history, load };
}

async function applySegment(
  storage: SqliteStorage,
  { entries, digest }: SegmentContent,
  io: Io,
): Promise<void> {
  for (const batch of batchesOf(entries)) await storage.applyBatch(batch);
  const index = entries.at(-1)?.index;
  io.progress(`replayed the log to position ${index}`);
  if (digest === undefined || digestHash(await storage.digest()) === digest) return;
  const cause = `nothing was changed: at position ${index} the replayed data differs from what the leader had`;
  throw new Failure(
    EXIT.failed,
    "BACKUP_CORRUPT",
    cause,
    "nornicctl backup verify, then nornicctl restore --force",
  );
}

async function baseSource(
  { loaded, options, io, backup, interimFile }: ChainDeps,
  first: Copy,
): Promise<Source> {
  const settings = setAsideDirectories(loaded).get(first.holder) ?? loaded;
  if (first.kind === "entries") return emptySource(settings);
  if (first.place === "peer") return snapshotSource(first.name, io);
  if (first.place === "backup") return backupSource(backup as BackupCopies, first, io);
  await withStoppedNode(settings, { ...options, access: "read" }, (node) =>
    node.offline.withState(node, (state) =>
      saveState(state.checkpoint ? { snapshot: state.checkpoint } : state, node, interimFile, io),
    ),
  );
  return snapshotSource(interimFile, io);
}

async function backupSource(backup: BackupCopies, { history }: Copy, io: Io): Promise<Source> {
  const { repository } = backup;
  const plan = backup.snapshotAt(history.last);
  const { clusterId, model, sizeBytes } = await originOf(plan, repository);
  const source = { clusterId, sizeBytes, history };
  const options = { onProgress: io.progress };
  if (isGraphModel(model))
    return { ...source, model, load: (storage) => replay(plan, repository, storage, options) };
  return {
    ...source,
    ...(await backupContent(plan, repository, options)),
    application: storedKind(model),
  };
}

function emptySource({ config }: LoadedConfig): Source {
  const fileSystem = nodeFileSystem();
  const { state, stored } = peekIdentity(fileSystem, config.cluster.dataDir);
  const source = {
    clusterId: String(stored?.cluster_id ?? config.cluster.clusterId),
    history: undefined,
  };
  if (state === STORED_GRAPH.name || fileSystem.exists(databaseFile(config)))
    return {
      ...source,
      model: isActiveActive(config) ? "region" : "graph",
      load: async () => NO_POSITION,
    };
  if (state !== undefined)
    return {
      ...source,
      application: storedKind(state),
      snapshot: undefined,
      position: NO_POSITION,
    };
  const cause =
    "nothing was changed: no snapshot precedes the entries, and the kind of state is not recorded";
  throw new Failure(
    EXIT.failed,
    "NO_DATA",
    cause,
    "pass a snapshot file as the first operand of nornicctl rebuild",
  );
}
