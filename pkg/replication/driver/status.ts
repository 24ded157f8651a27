import type { Divergence, Health } from "../replicator.js";
import type { CoreView } from "./effects.js";

/** Something that an operator should know about a node. */
export interface Condition {
  readonly reason: string;
  /** Replaces the state of the core. */
  readonly state?: Health["state"] | undefined;
  /** The condition alone does not make the node unhealthy. */
  readonly isAdvisory?: true;
}

export interface StatusSources {
  readonly view: CoreView;
  readonly hasLeader: boolean;
  readonly failure: Error | undefined;
  /** Why the log or the state machine cannot serve. */
  readonly outage: string | undefined;
  readonly corruption: string | undefined;
  readonly divergence: Divergence | undefined;
  readonly historyConflict: string | undefined;
  readonly ofMode: Condition | undefined;
  readonly catchingUp: string | null;
}

export function statusOf(sources: StatusSources): Pick<Health, "state" | "reason" | "healthy"> {
  const conditions = conditionsOf(sources);
  const state = conditions.find((one) => one.state !== undefined)?.state ?? sources.view.state;
  const healthy = state === "ready" && conditions.every(({ isAdvisory }) => isAdvisory);
  return { state, reason: conditions[0]?.reason ?? null, healthy };
}

/** The conditions that hold, most important first. */
function conditionsOf(sources: StatusSources): readonly Condition[] {
  const { view, divergence } = sources;
  const ofProtocol = [
    ...when(view.reason, { isAdvisory: true }),
    ...when(sources.hasLeader ? sources.catchingUp : "no leader is known"),
  ];
  return [
    ...when(sources.failure?.message, { state: "failed" }),
    ...when(sources.outage, { state: "unavailable" }),
    ...when(sources.corruption),
    // VF-21: a node of a diverged cluster stays ready, because no other node is known to be better.
    // The remedy needs a working leader, so the protocol's reason comes first.
    ...when(divergence && (ofProtocol[0]?.reason ?? divergenceReason(divergence))),
    ...when(sources.historyConflict, { isAdvisory: true }),
    ...when(sources.ofMode?.reason, sources.ofMode),
    ...ofProtocol,
  ];
}

function when(reason: string | null | undefined, effect?: Omit<Condition, "reason">): Condition[] {
  return reason === undefined || reason === null ? [] : [{ ...effect, reason }];
}

function divergenceReason({ nodes }: Divergence): string {
  return `the replicas have diverged (${nodes.join(", ")}); name the one to keep: nornicctl verify --keep ID`;
}
