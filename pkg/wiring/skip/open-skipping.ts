import { isNoSpace, once } from "../../base/index.ts";
import { AbortIndex } from "../../replication/abort/abort-index.ts";
import { AbortingStateMachine } from "../../replication/abort/aborting-state-machine.ts";
import { BoundFiles } from "../../replication/abort/bound-files.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { OutcomeFiles } from "../../replication/outcomes/outcome-files.ts";
import type { LogStore, StateMachine } from "../../replication/ports/index.ts";
import {
  type FailedRange,
  ProgressFile,
  readProgress,
} from "../../replication/skip/apply-progress.ts";
import { awaitSkip, isResolved } from "../../replication/skip/decide-skip.ts";
import { APPLY_DIRECTORY } from "../../replication/skip/skip-list.ts";
import { SkipMember } from "../../replication/skip/skip-member.ts";
import { SkippingStateMachine } from "../../replication/skip/skipping-state-machine.ts";
import type { Logger } from "../../runtime/index.ts";
import type { KindTraits } from "../kinds/state-kind.ts";
import type { NodeSetup } from "../modes/node-setup.ts";
import type { NodeSystem } from "../node-system.ts";

export interface Skipping {
  readonly member: SkipMember;
  readonly stateMachine: SkippingStateMachine;
  readonly aborting: AbortingStateMachine | undefined;
  readonly progress: ProgressFile;
  readonly failed: FailedRange | undefined;
}

interface SkippingDeps {
  readonly setup: NodeSetup;
  readonly kind: KindTraits;
  readonly system: NodeSystem;
  readonly stateMachine: StateMachine;
  readonly logger: Logger;
}

export const loadWithMembers = once(() => import("./with-members.ts"));

/** Lets an operator skip entries of an application's state machine. Call before the mode opens. */
export async function openSkipping(
  { setup, kind, system, stateMachine, logger }: SkippingDeps,
  log: LogStore,
): Promise<Skipping> {
  const { fileSystem } = system;
  const { directory } = setup;
  await fileSystem.makeDirectory(`${directory}/${APPLY_DIRECTORY}`);
  const member = new SkipMember(fileSystem, directory);
  const { applied: recorded = 0, failed } = readProgress(fileSystem, directory) ?? {};
  const port = (setup.raft ?? setup.ha)?.port;
  if (failed !== undefined && port !== undefined && !isResolved(member, failed)) {
    const { withMembers } = await loadWithMembers();
    const deps = { setup, system, log, local: member, port };
    await withMembers(deps, (members) => awaitSkip(members, failed)).catch((error: unknown) => {
      // An interrupted snapshot install hides the members, and only the start can finish it.
      if (!(error instanceof ReplicationError) && !isNoSpace(error)) throw error;
    });
  }
  const position = await stateMachine.getWALPosition();
  const applied = Math.max(position.index, Math.min(recorded, log.last.index));
  const progress = new ProgressFile(fileSystem, directory, { applied, failed });
  const { skips } = member;
  let aborting: AbortingStateMachine | undefined;
  if (kind.codeId !== undefined) {
    const aborts = new AbortIndex(log);
    // The backup may still have to archive entries that precede the snapshot.
    aborts.scan(setup.backup ? log.firstIndex : position.index + 1);
    aborting = new AbortingStateMachine(
      stateMachine,
      {
        ...system,
        logger,
        log,
        aborts,
        skips,
        nodeId: setup.identity.nodeId,
        codeId: kind.codeId,
        files: new BoundFiles(fileSystem, directory),
        outcomes: new OutcomeFiles(fileSystem, directory),
        appliedBeforeStart: applied,
      },
      position,
    );
  }
  return {
    aborting,
    member,
    failed,
    progress,
    stateMachine: new SkippingStateMachine(aborting ?? stateMachine, { skips, progress, logger }),
  };
}
