import { ReplicationError } from "../errors.js";
import type { RaftMode } from "../raft/index.js";

/**
 * Checks that all other members of this region's Raft cluster respond and run in `multi_region`
 * mode, which is required to bootstrap the region.
 * @returns a message naming the members that do not; undefined if all do
 */
export async function checkMemberModes(
  raft: Pick<RaftMode, "callMembers">,
): Promise<string | undefined> {
  const answers = await raft.callMembers({ action: "describe", args: {} });
  const objections = answers.flatMap(({ node, response: answer }) => {
    if (answer instanceof ReplicationError)
      return [`${node} did not report its mode (${answer.message})`];
    const mode = (answer as { readonly mode?: unknown } | null)?.mode;
    return mode === "multi_region" ? [] : [`${node} runs mode ${String(mode)}`];
  });
  if (objections.length === 0) return undefined;
  return `a region is bootstrapped once all members of its cluster run multi_region: ${objections.join(", ")}`;
}
