import type { Position } from "../../base/index.ts";
import { sh } from "../../base/shell.ts";
import { type Entry, type StateMachine, StateMachineError } from "../../replication/ports/index.ts";
import { commandOf, digestHash } from "../entry-codec.ts";
import { BackupError, corruptObject } from "../errors.ts";
import type { Repository, SnapshotOrigin } from "../repository.ts";
import { type RecoveryPlan, readSegments } from "./plan.ts";

const BATCH_ENTRIES = 1_000;

export interface ReplayOptions {
  /** Applies a batch in place of the state machine, in order to observe it. */
  readonly apply?: ((entries: readonly Entry[]) => Promise<unknown>) | undefined;
  /** Without `apply`, called with the last command of each batch that took effect. */
  readonly onApplied?: ((entry: Entry) => void) | undefined;
  /** Called between restoring the snapshot and replaying the log. */
  readonly onSnapshot?: (() => Promise<void>) | undefined;
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** Reads the metadata of the plan's snapshot, which also checks the key. */
export async function originOf(
  plan: RecoveryPlan,
  repository: Repository,
): Promise<SnapshotOrigin & { readonly sizeBytes: number }> {
  return {
    sizeBytes: plan.snapshot.sizeBytes,
    ...(await repository.readOrigin(plan.snapshot.name)),
  };
}

/**
 * BK-6: brings an empty state machine to the plan's position, and compares its digest with those
 * that the leader recorded on the way. After an error the state machine must be discarded.
 * @throws BackupError
 */
export async function replay(
  plan: RecoveryPlan,
  repository: Repository,
  stateMachine: StateMachine,
  options: ReplayOptions = {},
): Promise<Position> {
  const applyBatch = async (entries: readonly Entry[]) => {
    const results = await stateMachine.applyBatch(entries);
    const at = results.findLastIndex((result) => result.ok && !result.replayed);
    const last = entries.filter((entry) => commandOf(entry) !== undefined)[at];
    if (last !== undefined) options.onApplied?.(last);
  };
  const { apply = applyBatch, onProgress } = options;
  await restoreSnapshot(plan, repository, stateMachine, onProgress);
  await options.onSnapshot?.();
  let applied = plan.snapshot.index;
  for await (const { segment, entries, digest } of readSegments(plan.segments, repository)) {
    const due = entries.slice(applied + 1 - segment.first, plan.position + 1 - segment.first);
    for (const batch of batchesOf(due)) await apply(batch);
    applied += due.length;
    onProgress?.(`replayed the log to position ${applied} of ${plan.position}`);
    if (digest === undefined || applied !== segment.index) continue;
    if (digestHash(await stateMachine.digest()) === digest) continue;
    throw new BackupError(
      "BACKUP_CORRUPT",
      `after the backup object ${segment.name}, the data differs from what the leader had`,
      `restore with the version that wrote the backup, or with ${sh`--timeline ${plan.timeline} --position ${segment.first - 1}`}`,
      { needsTarget: true },
    );
  }
  return stateMachine.getWALPosition();
}

/** An entry that raises the format level ends its batch, as it does in the WAL applier. */
export function* batchesOf(entries: readonly Entry[]): Generator<readonly Entry[]> {
  let from = 0;
  for (const [at, { kind }] of entries.entries()) {
    if (kind !== "level" && at + 1 - from < BATCH_ENTRIES && at + 1 < entries.length) continue;
    yield entries.slice(from, at + 1);
    from = at + 1;
  }
}

async function restoreSnapshot(
  { snapshot }: RecoveryPlan,
  repository: Repository,
  stateMachine: StateMachine,
  onProgress: ReplayOptions["onProgress"],
): Promise<void> {
  const { metadata, body } = await repository.open(snapshot.name);
  let bytes = 0;
  async function* chunks() {
    for await (const chunk of body) {
      bytes += chunk.length;
      onProgress?.(`read ${Math.round(bytes / 2 ** 20)} MiB of the snapshot`);
      yield chunk;
    }
  }
  try {
    if (metadata.isEmpty === true) for await (const _ of body);
    else await stateMachine.restore(chunks());
  } catch (error) {
    const isInvalid = error instanceof StateMachineError && error.code === "SNAPSHOT_INVALID";
    throw isInvalid ? corruptObject(snapshot.name, error.message) : error;
  }
  const { index, term } = await stateMachine.getWALPosition();
  if (index !== snapshot.index || term !== snapshot.term)
    throw corruptObject(snapshot.name, `its contents are at position ${index} of term ${term}`);
}
