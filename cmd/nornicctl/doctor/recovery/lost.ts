/** The plans for `--lost`. No node can tell a lost peer from an unreachable one. */

import { formatList } from "../../../../pkg/base/index.ts";
import type { Json } from "../../client.ts";
import { expandRegions, requireKnown } from "../../commands/recover/lost-names.ts";
import { list, show } from "../../response-fields.ts";
import type { RunningNode } from "./context.ts";
import { NOTHING, online, type Plan, refusal } from "./plan.ts";

const problemOf = (lost: readonly string[]): string => `declared lost: ${formatList(lost)}`;

function requireSilent(responding: readonly string[]): void {
  if (responding.length === 0) return;
  const names = formatList(responding);
  throw refusal(`--lost names ${names}, which still responds`, `stop ${names}, or correct --lost`);
}

/** A member that refuses the handshake runs, and may belong to a working cluster. */
function requireNoRefusal({ problems }: RunningNode, lost: readonly string[]): void {
  const found = problems.find(
    ({ code, subject = "" }) => code === "member_refused" && lost.includes(subject),
  );
  if (found !== undefined) throw refusal(show(found.cause), show(found.remedy.text));
}

/**
 * The only peer of a pair may be configured by its address, which then also names it. If this node
 * has never stored that peer's name, any name but its own can only mean that peer.
 */
function toPeerName(name: string, { mode, node_id, peers }: Json): string {
  const [only, ...more] = list(peers);
  if (mode !== "ha_standby" || only === undefined || more.length > 0 || name === node_id)
    return name;
  const byAddress = show(only.address).replace(/[^A-Za-z0-9.-]/g, "_");
  return name === byAddress || only.id === byAddress ? show(only.id) : name;
}

export function planLossOnline(node: RunningNode, names: readonly string[]): Plan {
  const { health } = node;
  const peers = list(health.peers);
  const members = peers.map(({ id, region }) => ({ id: show(id), region }));
  const lost = expandRegions(names, members).map((name) => toPeerName(name, health));
  requireNoRefusal(node, lost);
  const regions = list(health.regions);
  const nameOf = ({ id, region }: Json): string => show(id ?? region);
  const isLost = (one: Json): boolean => lost.includes(nameOf(one));
  requireKnown(lost, [...peers, ...regions].map(nameOf));
  if (health.mode === "ha_standby") return planPromotion(node, lost);
  const problem = problemOf(lost);
  if (health.leader_id === null)
    return {
      problem,
      next: "stop this node, keep the other survivors running, and repeat this command",
    };
  const responding = [
    ...peers.filter(({ healthy }) => healthy),
    ...regions.filter(({ state }) => state !== "asking" && state !== "given_up"),
  ];
  requireSilent(responding.filter(isLost).map(nameOf));
  const steps = [
    ...peers.filter(isLost).map((one) => online("member", "remove", nameOf(one))),
    ...regions.filter(isLost).map((one) => online("region", "give-up", nameOf(one))),
  ];
  if (!regions.some(isLost)) return { problem, steps, loses: NOTHING, next: "add a replacement" };
  const loses = "the writes that a lost region has not sent, unless it returns and is readmitted";
  return { problem, steps, loses, next: "do the same in every remaining region" };
}

function planPromotion({ health, problems }: RunningNode, lost: readonly string[]): Plan {
  const problem = problemOf(lost);
  const peers = list(health.peers);
  const named = peers.filter(({ id }) => lost.includes(show(id)));
  // A peer that has returned with an empty disk responds. The node then names this command itself.
  const isAdvised = problems.some(
    ({ remedy, reportedBy }) =>
      reportedBy === undefined && remedy.command?.args.includes("--force"),
  );
  if (!isAdvised)
    requireSilent(named.filter(({ state }) => state !== "unreachable").map(({ id }) => show(id)));
  const next = "start a replacement, which copies the primary's data";
  if (health.is_leader && health.healthy) return { problem, next, isOptional: true };
  // Another survivor may have newer writes, which an unforced promotion checks.
  if (named.length < peers.length)
    return { problem, steps: [online("promote", "--others-stopped")], loses: NOTHING, next };
  const loses =
    health.role === "primary"
      ? NOTHING
      : `the writes that only ${formatList(lost)} had, if any; this node has those up to entry ${show(health.commit_index)}`;
  return { problem, steps: [online("promote", "--force", "--others-stopped")], loses, next };
}
