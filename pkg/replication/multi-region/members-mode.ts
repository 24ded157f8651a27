import { ReplicationError } from "../errors.ts";
import type { AdminRouter } from "../peers/admin-router.ts";

/**
 * Checks that all other members of this region's Raft cluster respond and run in `multi_region`
 * mode, which is required to bootstrap the region.
 * @returns a message naming the members that do not; undefined if all do
 */
export async function checkMemberModes(
  admin: Pick<AdminRouter, "atOthers">,
): Promise<string | undefined> {
  const responses = await admin.atOthers({ action: "describe", args: {} });
  const objections = responses.flatMap(({ node, response }) => {
    if (response instanceof ReplicationError)
      return [`${node} did not report its mode (${response.message})`];
    const { mode, primaryRegion }: Record<string, unknown> = Object(response);
    if (primaryRegion !== undefined) return [`${node} has cluster.primary_region set`];
    return mode === "multi_region" ? [] : [`${node} runs mode ${String(mode)}`];
  });
  if (objections.length === 0) return undefined;
  return `a region is bootstrapped once all members of its cluster run multi_region: ${objections.join(", ")}`;
}
