import type { Member } from "../../replication/raft/core/membership.ts";
import type { Mode } from "../../replication/replicator.ts";
import type { BackupCopies } from "./backup-copies.ts";
import { BACKUP, type Copies, mergeCopies, type UnknownCopy } from "./copy.ts";
import type { DirectoryCopies } from "./directory-copies.ts";
import type { PeerCopies } from "./peer-copies.ts";
import type { PendingRecovery } from "./pending-recovery.ts";
import { endOf, type Selection, selectChain } from "./select-chain.ts";

/** Every copy of a database that one stopped node can find. */
export interface Inventory {
  readonly self: string;
  readonly mode: Mode;
  readonly node: DirectoryCopies;
  readonly backup: BackupCopies | Copies;
  readonly peers: readonly PeerCopies[];
  readonly setAside: readonly Copies[];
  /** The sets of voters, in each of which an election needs a majority. Empty outside Raft. */
  readonly quorums: readonly (readonly string[])[];
  /** The Raft members, if the node has stored them. */
  readonly members?: readonly Member[] | undefined;
  /** The node knows of a recovery that its log does not contain, so its membership is obsolete. */
  readonly isFenced?: boolean;
  readonly pendingRecovery?: PendingRecovery | undefined;
  /** An operator has restored the node, perhaps to an earlier time, and it has not run since. */
  readonly isRestored: boolean;
}

export function copiesOf({ node, backup, peers, setAside }: Inventory): Copies {
  return mergeCopies(node, backup, ...peers, ...setAside);
}

/** Reads the backup's objects that any choice needs, so that no plan rests on a corrupt one. */
export async function verifyBackup(inventory: Inventory): Promise<void> {
  const { backup, self } = inventory;
  if (!("verify" in backup)) return;
  for (const keep of [undefined, self, BACKUP]) {
    let isVerified = false;
    while (!isVerified)
      isVerified = await backup.verify(selectChain(copiesOf(inventory).copies, keep).chain);
  }
}

/** The unreadable copies, other than peers, that may be longer than a chain. */
export function unreadableBeyond(
  { node, backup }: Inventory,
  { chain, target }: Selection,
): readonly UnknownCopy[] {
  // A store has only entries that its log has had.
  const isStoreCovered = node.log.isEndKnown && endOf(chain).last >= target.last;
  return [...(isStoreCovered ? [] : node.unknown), ...backup.unknown].filter(
    ({ remedy }) => remedy !== undefined,
  );
}

/** WI-26: why only an operator may accept a selection; empty if nothing has to be chosen. */
export function reasonsToChoose(inventory: Inventory, selection: Selection): string[] {
  const { conflicting, losses, copies, target } = selection;
  const newest = copies.find(
    (copy) => copy.lastWrite === target.last && !conflicting.includes(copy),
  );
  const reasons = unreadableBeyond(inventory, selection).map(
    ({ name, reason }) => `the ${name} cannot be read: ${reason}`,
  );
  if (conflicting[0] !== undefined)
    reasons.push(`${conflicting[0].holder} and ${newest?.holder} have different writes`);
  else if (losses.some(({ place }) => place === "backup"))
    reasons.push("the backup reaches further, but some of its objects are missing or unreadable");
  return reasons;
}
