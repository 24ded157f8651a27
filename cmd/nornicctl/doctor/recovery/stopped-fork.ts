import { sh } from "../../../../pkg/base/shell.ts";
import type { DataDirectories } from "../../../../pkg/data-dir/layout.ts";
import type { HistoryConflict } from "../../../../pkg/replication/health-types.ts";
import { readHistoryFile } from "../../../../pkg/replication/history/history-file.ts";
import { compareHistories, HISTORY_RULES } from "../../../../pkg/replication/history/index.ts";
import { forcedAfter } from "../../../../pkg/replication/history/supersession.ts";
import type { FileSystem } from "../../../../pkg/runtime/index.ts";
import type { Inventory } from "../../../../pkg/wiring/copies/inventory.ts";
import { readSides } from "../../commands/rejoin/sides.ts";
import { planFork } from "./fork.ts";
import type { Plan } from "./plan.ts";

/** Plans for the forks that a stopped node has recorded, or that an operator has since made. */
export function planStoppedFork(
  inventory: Inventory,
  directories: DataDirectories,
  fileSystem: FileSystem,
): Plan | undefined {
  const { node, peers } = inventory;
  const found = forcedForks(inventory);
  const stored = readHistoryFile({ fileSystem, directory: directories.replicationDir });
  const others = [...(stored?.conflicts ?? []), ...found].map(({ peer }) => peer);
  if (others.length === 0 || node.log.state !== "valid") return undefined;
  const plan = planFork(
    readSides(directories, found, fileSystem),
    peers.some(({ id, state }) => state === "leader" && others.includes(id)),
  );
  const restored = found.find(({ superseded }) => superseded === undefined);
  if (restored === undefined) return plan;
  const { peer, commonIndex } = restored;
  return {
    next: `to follow ${peer}, run ${sh`nornicctl doctor --keep ${peer} --yes`}, which runs nornicctl rejoin`,
    ...plan,
    problem: `${plan.problem}; ${peer} leads after a restore or recovery at entry ${commonIndex}`,
  };
}

/** The peers that continue from a restore or a recovery, and lack entries of this node. */
function forcedForks({ node, peers }: Inventory): HistoryConflict[] {
  const own = node.copies.find(({ kind }) => kind === "directory");
  return peers.flatMap(({ id, state, copies }) => {
    const theirs = copies.at(-1)?.history;
    if (own === undefined || theirs === undefined) return [];
    const { kind, common } = compareHistories(own.history, theirs);
    if (kind !== "forked" || Math.max(own.committed, own.lastWrite) <= common) return [];
    const superseded = HISTORY_RULES.supersededSide(own.history, theirs);
    const peerLeads = state === "leader";
    // A recovery supersedes this node even before its leader is elected.
    if (superseded !== "own" && !(peerLeads && forcedAfter(theirs, common).length > 0)) return [];
    return {
      peer: id,
      relation: kind,
      commonIndex: common,
      ownIndex: own.history.last,
      peerIndex: theirs.last,
      peerLeads,
      ...(superseded && { superseded }),
    };
  });
}
