/** The plan for a node that `recover --lost` has changed, and that has not run since. Pure. */

import { formatList } from "../../../../pkg/base/index.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import {
  causesOf,
  findObstacles,
  type Obstacle,
  type PendingRecovery,
} from "../../../../pkg/wiring/copies/pending-recovery.ts";
import { reconcile } from "../../../../pkg/wiring/copies/reconcile.ts";
import { lossesOf, selectChain } from "../../../../pkg/wiring/copies/select-chain.ts";
import { copiesText, lossText } from "../../commands/rebuild/chain-text.ts";
import { REJOIN } from "./fork.ts";
import { NOTHING, type Plan, type Remedy, START } from "./plan.ts";
import { afterRecovery, type Incident, recover } from "./remedies.ts";

const membersOf = (obstacles: readonly Obstacle[]): string[] => [
  ...new Set(obstacles.map(({ member }) => member)),
];

/** @returns undefined unless the node would refuse to start, or further members are declared lost */
export function planPendingRecovery(declared: Incident): Plan | undefined {
  const { pendingRecovery: pending, self, peers, node } = declared;
  if (pending === undefined || node.defect !== undefined) return undefined;
  const added = declared.lost.filter((id) => !pending.lost.includes(id));
  const lost = [...pending.lost, ...added].filter((id) => peers.some((peer) => peer.id === id));
  const incident = { ...declared, lost };
  const obstacles = findObstacles({ ...pending, lost }, peers);
  const copies = copiesText(incident);
  if (obstacles.length === 0) {
    if (added.length === 0) return undefined;
    return {
      problem: `declared lost: ${formatList(lost)}`,
      copies,
      steps: [recover(incident)],
      loses: `the writes that only ${formatList(lost)} had, if any`,
      next: afterRecovery(incident),
    };
  }
  const problem = `this node's recovery has not taken effect, and ${causesOf(obstacles)}`;
  const known = obstacles.filter(({ kind }) => kind !== "unknown");
  if (known.length === 0) {
    const names = membersOf(obstacles);
    const next = `start ${formatList(names)}, and then this node; if they are lost: ${sh`nornicctl doctor --lost ${[...lost, ...names].join()}`}`;
    return { problem, copies, next };
  }
  const { remedy, isLossless } = withdraw(incident, pending);
  const others = Object.fromEntries(membersOf(known).map((member) => [member, remedy]));
  const sides = { [self]: insist(incident, pending, obstacles), ...others };
  return { problem, copies, sides, ...(isLossless && remedy) };
}

/** The node's term is already far above the others', so it can only return with an empty log. */
function withdraw(
  { peers, lost }: Incident,
  { kept }: PendingRecovery,
): { readonly remedy: Remedy; readonly isLossless: boolean } {
  const theirs = peers.flatMap(({ copies }) => copies);
  const { target, chain } = selectChain(theirs);
  const losses = lossesOf(target, reconcile([kept, ...theirs]).slice(0, 1)).map(lossText);
  const absent = lost.filter((id) => theirs.every(({ holder }) => holder !== id));
  const newest = chain.at(-1)?.holder;
  const repeat =
    absent.length > 0 && newest !== undefined
      ? `; if no node leads, stop ${newest}, and run there: ${sh`nornicctl doctor --lost ${absent.join()}`}`
      : "";
  const loses = `${losses.join("; ") || NOTHING}: the recovery is withdrawn, and this node's data is set aside`;
  return {
    remedy: { steps: [REJOIN], loses, next: START + repeat },
    isLossless: losses.length === 0,
  };
}

function insist(
  incident: Incident,
  { kept }: PendingRecovery,
  obstacles: readonly Obstacle[],
): Remedy {
  const { self, lost } = incident;
  const loses = `the writes of the other members after entry ${kept.history.last}, if any`;
  const running = membersOf(obstacles.filter(({ kind }) => kind !== "writes"));
  if (running.length === 0)
    return { steps: [recover(incident, "--keep", self)], loses, next: afterRecovery(incident) };
  const all = new Set([...lost, ...running]);
  return {
    loses,
    next: `stop ${formatList(running)}, and run: ${sh`nornicctl doctor --lost ${[...all].join()}`}`,
  };
}
