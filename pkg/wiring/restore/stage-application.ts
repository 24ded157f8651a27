/**
 * Restores an application's state machine without its code: the snapshot and the entries after it
 * are staged beside an empty log, and `completeRestore` applies them when the node starts.
 */

import { join } from "node:path";
import { withOutcomes } from "../../backup/entry-codec.ts";
import { type RecoveryPlan, readRange } from "../../backup/recovery/plan.ts";
import type { Repository, SegmentContent } from "../../backup/repository.ts";
import { type Position, toLogIndex, toTerm } from "../../base/index.ts";
import { PENDING_RESTORE } from "../../data-dir/layout.ts";
import { STORED_OWN, type StoredKind } from "../../data-dir/stored-kinds.ts";
import type { History } from "../../replication/history/index.ts";
import { requireSpace } from "../../replication/ports/disk-space.ts";
import { encodeSnapshot } from "../../replication/snapshot/container.ts";
import { replaceFile } from "../../runtime/files.ts";
import { nodeSystem } from "../node-system.ts";
import { encodeSegment, PENDING_LOG_FORMAT } from "./pending-log.ts";
import {
  type ReplicationOptions,
  type StagedNode,
  type StageSystem,
  stageReplication,
} from "./stage-replication.ts";

export interface ApplicationContent {
  /** The input of `StateMachine.restore`; undefined for the empty state. */
  readonly snapshot:
    | { readonly position: Position; chunks(): AsyncIterable<Uint8Array> }
    | undefined;
  /** The size of the snapshot, for which the disk must have space. */
  readonly sizeBytes?: number | undefined;
  /** The entries after the snapshot. */
  segments?(): AsyncIterable<SegmentContent>;
  /** The position of the restored state. */
  readonly position: Position;
}

export interface ApplicationSource extends ApplicationContent {
  readonly application: StoredKind;
  readonly clusterId: string;
  readonly history: History | undefined;
  /** Additional fields for the command's result. */
  readonly details?: Readonly<Record<string, string>> | undefined;
}

export async function stageApplication(
  options: ReplicationOptions & { readonly source: ApplicationSource },
  system: StageSystem = nodeSystem(),
): Promise<StagedNode> {
  const { source, stage } = options;
  const { fileSystem, clock } = system;
  const { snapshot, clusterId } = source;
  const write = (
    name: string,
    storage: string,
    position: Position,
    body: AsyncIterable<Uint8Array>,
  ) => {
    const manifest = { clusterId, nodeId: "", createdAt: clock.wallMs(), storage, position };
    return replaceFile(
      fileSystem,
      join(stage.replicationDir, name),
      encodeSnapshot(manifest, body),
    );
  };
  async function* log(): AsyncGenerator<Uint8Array> {
    for await (const segment of source.segments?.() ?? []) yield encodeSegment(segment);
  }
  await fileSystem.makeDirectory(stage.replicationDir);
  // The staged snapshot stays until the first start has built the state from it.
  const bytes = 2 * (source.sizeBytes ?? 0);
  requireSpace(fileSystem, { task: "the restore", directory: stage.replicationDir, bytes });
  if (snapshot !== undefined)
    await write(
      PENDING_RESTORE.snapshot,
      source.application.snapshotFormat ?? STORED_OWN.snapshotFormat,
      snapshot.position,
      snapshot.chunks(),
    );
  await write(PENDING_RESTORE.log, PENDING_LOG_FORMAT, source.position, log());
  return stageReplication(options, source.position, system);
}

interface ContentOptions {
  readonly ignoreDigests?: boolean | undefined;
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** The part of a continuous backup that a plan covers. Reading it verifies its checksums. */
export async function backupContent(
  plan: RecoveryPlan,
  repository: Repository,
  { ignoreDigests, onProgress }: ContentOptions = {},
): Promise<ApplicationContent> {
  const { name, index, term } = plan.snapshot;
  const { isEmpty } = await repository.readOrigin(name);
  async function* chunks(): AsyncGenerator<Uint8Array> {
    let bytes = 0;
    for await (const chunk of (await repository.open(name)).body) {
      bytes += chunk.length;
      onProgress?.(`read ${Math.round(bytes / 2 ** 20)} MiB of the snapshot`);
      yield chunk;
    }
  }
  async function* segments(): AsyncGenerator<SegmentContent> {
    for await (const segment of readRange(plan.segments, repository, index, plan.position)) {
      const { entries } = segment;
      onProgress?.(`read the log to position ${entries.at(-1)?.index} of ${plan.position}`);
      yield ignoreDigests ? { entries: withOutcomes(entries), digest: undefined } : segment;
    }
  }
  const position = { index: toLogIndex(index), term: toTerm(term) };
  return {
    snapshot: isEmpty ? undefined : { position, chunks },
    segments,
    position: {
      index: toLogIndex(plan.position),
      term: toTerm(plan.segments.at(-1)?.term ?? term),
    },
  };
}
