import { formatList, type JsonValue } from "../../../base/index.ts";
import { problem } from "../../catalogue.ts";
import { isReplicating } from "../../health/member-readiness.ts";
import type { Health, PeerHealth, RegionHealth } from "../../health-types.ts";
import type { ModeHealth } from "../../mode/mode.ts";
import { byCommand, type HealthProblem } from "../../problem.ts";
import { allMembers, type Membership, primaryRegionOf } from "../core/membership.ts";
import type { RaftView } from "../core/view.ts";

/** Adds the regions to the health report of a Raft member in region `own`. */
export function withRegions(health: ModeHealth, view: RaftView, own: string): ModeHealth {
  const { membership } = view;
  const leads = view.role === "leader";
  const regionOf = new Map<string, string | undefined>(
    allMembers(membership).map(({ id, region }) => [id, region]),
  );
  const peers = health.peers.map((peer) => ({ ...peer, region: regionOf.get(peer.id) ?? null }));
  const names = new Set(peers.flatMap(({ region }) => (region === own ? [] : (region ?? []))));
  const regions = [...names].sort().map((name) => regionHealth(name, peers, leads));
  const unreachable = regions.filter(({ state }) => state === "asking").map(unreachableProblem);
  const problems = [...health.problems, ...unreachable, ...voterProblems(membership)];
  const primaryRegion = primaryRegionOf(membership) ?? null;
  return { ...health, region: own, primaryRegion, regions, peers, problems };
}

/** Reports a region by its most advanced member, since a failover keeps what that member has. */
function regionHealth(region: string, peers: readonly PeerHealth[], leads: boolean): RegionHealth {
  const lagOf = ({ lag }: PeerHealth): number => lag ?? Number.MAX_SAFE_INTEGER;
  const [best] = peers
    .filter((peer) => leads && peer.region === region)
    .sort((a, b) => Number(isReplicating(b)) - Number(isReplicating(a)) || lagOf(a) - lagOf(b));
  const state = best === undefined ? "unknown" : isReplicating(best) ? "streaming" : "asking";
  return {
    region,
    state,
    reason: state === "asking" ? "no member responds" : null,
    address: best?.address ?? null,
    lagEntries: best?.lag ?? 0,
    lagBytes: best?.lagBytes ?? null,
    lagMs: best?.lagMs ?? best?.lastContactMs ?? 0,
    clockAheadMs: 0,
  };
}

function unreachableProblem({ region: subject, reason }: RegionHealth): HealthProblem {
  const remedy = byCommand(
    { name: "region give-up", args: [subject], isConditional: true },
    (line) => `start or reconnect it; if it is lost, run ${line}, because upgrades wait for it`,
  );
  return problem("region_unreachable", `region ${subject}: ${reason}`, { subject, remedy });
}

/** Reports a conversion from mode `raft` that is not complete. */
function voterProblems({ voters }: Membership): HealthProblem[] {
  const unplaced = voters.filter(({ region }) => region === undefined).map(({ id }) => id);
  if (unplaced.length > 0)
    return [problem("no_primary_region", `the region of ${formatList(unplaced)} is not known`)];
  const regions = [...new Set(voters.flatMap(({ region }) => region ?? []))].sort();
  if (regions.length <= 1) return [];
  const remedy = { text: "choose one with nornicctl region promote REGION" };
  return [problem("no_primary_region", `${formatList(regions)} have voters`, { remedy })];
}

/** The response to `region status`. It lists the reporting node's own region first. */
export function regionStatus(health: Health): JsonValue {
  const { region: own, primaryRegion = null, regions = [], peers, leaderId, address } = health;
  const leads = leaderId === health.nodeId;
  const state = leads ? "primary" : "unknown";
  const local = { region: own, state, reason: null, address, lagEntries: 0, lagBytes: 0, lagMs: 0 };
  const incomplete = health.problems.find(({ code }) => code === "no_primary_region");
  return {
    region: own,
    primary_region: primaryRegion,
    obstacle: leads ? (incomplete?.message ?? null) : "no leader is known",
    regions: [local, ...regions].map((one) => {
      const members = [...peers, { region: own, healthy: true, lag: 0 }].filter(
        ({ region }) => region === one.region,
      );
      const isLagKnown = leads && members.some(({ lag }) => lag !== null);
      return {
        region: one.region,
        state: one.state,
        reason: one.reason,
        address: one.address,
        members: members.length,
        responding: members.filter(isReplicating).length,
        lag_entries: isLagKnown ? one.lagEntries : null,
        lag_bytes: isLagKnown ? one.lagBytes : null,
        lag_ms: isLagKnown ? one.lagMs : null,
      };
    }),
  };
}
