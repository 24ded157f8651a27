import type { Config } from "../../../../pkg/config/index.ts";
import { decodeMembership } from "../../../../pkg/replication/raft/core/membership.ts";
import type { Inventory } from "../../../../pkg/wiring/copies/inventory.ts";

/**
 * Whether an empty node, whose settings name no peers, was the only member of its Raft group. Others
 * may have joined it, so the backup decides: by its last membership, or else by the leaders in it.
 */
export async function wasSoleMember(
  { self, node, backup }: Inventory,
  { raft, region }: Config,
): Promise<boolean> {
  // With a primary region, the nodes of the other regions are members too.
  if (region.primary !== undefined && region.remotes.length > 0) return false;
  const history = backup.copies[0]?.history;
  if (!raft.bootstrap || !node.isEmpty || !history || !("lastConfig" in backup)) return false;
  const entry = await backup.lastConfig();
  if (entry === "unreadable") return false;
  const membership = entry && decodeMembership(entry.payload);
  if (membership === undefined)
    return history.timelines.every(({ writer }) => writer === null || writer === self);
  const { voters, outgoing, learners } = membership;
  return [...voters, ...outgoing, ...learners].every(({ id }) => id === self);
}
