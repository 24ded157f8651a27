import { join } from "node:path";
import { digestHash } from "../../backup/entry-codec.ts";
import { batchesOf } from "../../backup/recovery/replay.ts";
import type { SegmentContent } from "../../backup/repository.ts";
import { messageOf } from "../../base/message-of.ts";
import type { StoredIdentity } from "../../data-dir/identity.ts";
import { PENDING_RESTORE, walDirectory } from "../../data-dir/layout.ts";
import type { StoredKind } from "../../data-dir/stored-kinds.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { StateMachine } from "../../replication/ports/index.ts";
import { fileStamp } from "../../replication/set-aside/inventory.ts";
import { type DecodedSnapshot, decodeSnapshot } from "../../replication/snapshot/container.ts";
import { toSnapshotFile } from "../../replication/snapshot/snapshot-file.ts";
import { writeReserved } from "../../replication/snapshot/write-reserved.ts";
import { readChunks, replaceFile } from "../../runtime/files.ts";
import type { Logger } from "../../runtime/index.ts";
import type { NodeSystem } from "../node-system.ts";
import { decodeSegments } from "./pending-log.ts";

interface RestoreDeps extends Pick<NodeSystem, "fileSystem" | "clock" | "timers"> {
  readonly replicationDir: string;
  readonly identity: StoredIdentity;
  readonly kind: StoredKind;
  readonly stateMachine: StateMachine;
  readonly logger: Logger;
}

type StagedFile = keyof typeof PENDING_RESTORE;

const pathOf = ({ replicationDir }: RestoreDeps, file: StagedFile): string =>
  join(replicationDir, PENDING_RESTORE[file]);
const has = (deps: RestoreDeps, file: StagedFile): boolean =>
  deps.fileSystem.exists(pathOf(deps, file));
const nextTurn = ({ timers }: RestoreDeps): Promise<void> =>
  new Promise((resolve) => timers.soon(resolve));

/**
 * Applies a staged restore to the state machine, before the log is opened. The staged files stay
 * until the state is durable, so the start after a crash or an error repeats the restore.
 * @throws ReplicationError `STORAGE_FAILED`
 */
export async function completeRestore(deps: RestoreDeps): Promise<void> {
  const { fileSystem, replicationDir } = deps;
  if (has(deps, "downloading"))
    throw failure(
      "its download was interrupted",
      "start with NORNICDB_BACKUP_RESTORE_IF_EMPTY=true, or run nornicctl restore --force",
    );
  const lock = fileSystem.lock(join(walDirectory(deps), "LOCK"));
  try {
    if (has(deps, "log") && !(await withStaged(deps, "log", (log) => restore(deps, log)))) return;
    for (const file of ["log", "snapshot", "started", "replayed"] as const) {
      if (has(deps, file)) fileSystem.remove(pathOf(deps, file));
      await fileSystem.syncDirectory(replicationDir);
    }
  } catch (cause) {
    if (cause instanceof RestoreFailure) throw cause;
    const hint =
      "correct the cause and start again, or restore another position or file with --force";
    throw failure(messageOf(cause), hint, cause);
  } finally {
    lock.release();
  }
}

class RestoreFailure extends ReplicationError {}

function failure(reason: string, hint: string, cause?: unknown): RestoreFailure {
  const message = `the node does not start, because its restore cannot be completed: ${reason}`;
  return new RestoreFailure("STORAGE_FAILED", message, { hint }, { cause });
}

async function withStaged<T>(
  deps: RestoreDeps,
  file: StagedFile,
  use: (staged: DecodedSnapshot) => Promise<T>,
): Promise<T> {
  const chunks = readChunks(deps.fileSystem, pathOf(deps, file));
  async function* stream(): AsyncGenerator<Uint8Array> {
    for (const chunk of chunks) {
      yield chunk;
      await nextTurn(deps);
    }
  }
  try {
    return await use(await decodeSnapshot(stream()));
  } finally {
    chunks.return(undefined);
  }
}

/** @returns whether the state is durable. One that lives only in memory is restored at every start. */
async function restore(deps: RestoreDeps, log: DecodedSnapshot): Promise<boolean> {
  const { stateMachine, logger } = deps;
  const { index } = log.manifest.position;
  if (!has(deps, "replayed") || (await stateMachine.getWALPosition()).index < index) {
    logger.log("info", "restore_started", `Restoring the state at position ${index}`, { index });
    await load(deps, log);
    await replaceFile(deps.fileSystem, pathOf(deps, "replayed"), []);
    logger.log("info", "restore_completed", `Restored the state at position ${index}`, { index });
  }
  await stateMachine.flush();
  return (await stateMachine.durablePosition()).index >= index;
}

async function load(deps: RestoreDeps, log: DecodedSnapshot): Promise<void> {
  const { stateMachine } = deps;
  const { index, term } = log.manifest.position;
  if (!has(deps, "started")) {
    await keepOldState(deps);
    await replaceFile(deps.fileSystem, pathOf(deps, "started"), []);
  }
  const base = has(deps, "snapshot")
    ? await withStaged(deps, "snapshot", ({ chunks, manifest }) =>
        stateMachine.restore(chunks(), manifest.position),
      )
    : { index: 0 };
  // A digest may read the whole state, so only the last one is compared.
  let checked: number | undefined;
  await withStaged(deps, "log", async ({ chunks }) => {
    for await (const { entries, digest } of decodeSegments(chunks(), base.index, index))
      if (digest !== undefined) checked = entries[0]?.index;
  });
  for await (const { entries, digest } of decodeSegments(log.chunks(), base.index, index))
    await replay(deps, { entries, digest: entries[0]?.index === checked ? digest : undefined });
  const reached = await stateMachine.getWALPosition();
  if (reached.index !== index || reached.term !== term)
    throw new Error(
      `the state is at position ${reached.index} of term ${reached.term}, not ${index} of term ${term}`,
    );
}

/** `nornicctl` cannot move aside files that only the application knows. */
async function keepOldState(deps: RestoreDeps): Promise<void> {
  const { stateMachine, identity, clock, logger } = deps;
  const { index } = await stateMachine.getWALPosition();
  if (index === 0) return;
  const remedy = "move the state machine's own files aside, and start again";
  if (!has(deps, "snapshot"))
    throw failure(
      `the backup begins with the empty state, and the state machine is at position ${index}`,
      remedy,
    );
  const createdAt = clock.wallMs();
  const file = join(deps.replicationDir, `before-restore-${fileStamp(createdAt)}.snapshot`);
  const { clusterId, nodeId } = identity;
  try {
    const reader = await stateMachine.snapshot();
    const chunks = toSnapshotFile(reader, {
      clusterId,
      nodeId,
      createdAt,
      storage: deps.kind.snapshotFormat,
    });
    const space = { task: "it", bytes: reader.sizeBytes };
    await writeReserved(deps.fileSystem, file, chunks, space).finally(() => reader.close());
  } catch (cause) {
    throw failure(`the old state cannot be saved: ${messageOf(cause)}`, remedy, cause);
  }
  logger.log("warn", "data_set_aside", "The state from before the restore is saved", { file });
}

async function replay(deps: RestoreDeps, { entries, digest }: SegmentContent): Promise<void> {
  const { stateMachine } = deps;
  // Without a snapshot to go back to, an interrupted replay resumes.
  const applied = (await stateMachine.getWALPosition()).index;
  const last = entries.at(-1)?.index ?? 0;
  if (applied > last) return;
  for (const batch of batchesOf(entries.filter(({ index }) => index > applied))) {
    await stateMachine.applyBatch(batch, () => {});
    await nextTurn(deps);
  }
  if (digest === undefined || digestHash(await stateMachine.digest()) === digest) return;
  throw failure(
    `at position ${last} the replayed state differs from what the leader had`,
    "apply or digest has changed, or is not deterministic. Repeat nornicctl restore --force and start the release that wrote the backup, or accept this state with --ignore-digests",
  );
}
