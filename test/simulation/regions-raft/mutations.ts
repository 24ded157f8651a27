import { join } from "../../../pkg/replication/multi-region/core/vectors.ts";
import { type BindingRules, SIM_RULES, type SimRules } from "./binding.ts";

/** An injected bug: the production rules with one decision, or two related ones, changed. */
export interface Mutation {
  readonly name: string;
  /** A seed that detects it quickly. */
  readonly seed: number;
  readonly machine?: Partial<SimRules["machine"]>;
  readonly stream?: Partial<SimRules["stream"]>;
  readonly binding?: Partial<BindingRules>;
}

const always = () => true;

/** Typical bugs of multi-region replication. The checkers must detect every one. */
export const MUTATIONS: readonly Mutation[] = [
  {
    name: "MR-31 a new leader resumes from its predecessor's send position and drops a batch",
    seed: 9,
    machine: { order: (have, seq) => (seq <= have ? "known" : "next") },
    binding: { position: Math.max },
  },
  {
    name: "MR-10 a gap is accepted, and the sender resumes from its send position",
    seed: 9,
    machine: { order: (have, seq) => (seq <= have ? "known" : "next") },
    stream: { resumeAt: Math.max },
  },
  {
    name: "MR-31 the position is kept in the leader's memory and lost with it",
    seed: 42,
    binding: { contains: "leader" },
  },
  {
    name: "MR-34 the position is reported before the entry is applied",
    seed: 11,
    stream: { contained: join },
  },
  {
    name: "MR-34 changes are acknowledged when they are proposed",
    seed: 9,
    binding: { reports: "proposed" },
  },
  {
    name: "MR-30 a deposed leader keeps streaming",
    seed: 3,
    binding: { leads: (raftLeads, led) => raftLeads || led },
  },
  {
    name: "MR-9 a remote change is echoed as a local write (FC-113)",
    seed: 54,
    binding: { echoes: true },
  },
  {
    name: "MR-36 the version vector is reported endlessly (FC-113)",
    seed: 9,
    stream: { hasAdvanced: always },
  },
  {
    name: "MR-36 the version vector is never reported",
    seed: 9,
    stream: { hasAdvanced: () => false },
  },
  {
    name: "MR-38 a write is acknowledged before another region has it",
    seed: 9,
    stream: { isAcknowledged: (seq, acknowledged) => seq <= acknowledged + 1 },
  },
  {
    name: "MR-38 a wait with an unknown outcome counts as acknowledged",
    seed: 23,
    binding: { isReached: always },
  },
  {
    name: "MR-6 a retry gets a new request id, so increments count twice",
    seed: 23,
    binding: { retryId: (id, attempt) => `${id}-${attempt}` },
  },
  {
    name: "MR-1 the clock follows the wall clock back",
    seed: 18,
    machine: { nextReading: (_, ms) => ({ ms, counter: 0 }) },
  },
  {
    name: "MR-2 timestamp ties are not broken by region (FC-109)",
    seed: 18,
    machine: { compare: (a, b) => a.ms - b.ms },
  },
  {
    name: "MR-4 a write replaces concurrent versions, hiding the conflict",
    seed: 9,
    machine: { knew: always },
  },
  {
    name: "MR-4 a write does not replace the versions that it observed",
    seed: 9,
    machine: { knew: () => false },
  },
  {
    name: "MR-11 a change is applied before its causal dependencies",
    seed: 9,
    machine: { isReady: always },
  },
  {
    name: "MR-14 a tombstone is collected by age alone",
    seed: 20,
    machine: { mayForget: always },
  },
];

export function mutate({ machine, stream, binding }: Mutation): SimRules {
  return {
    raft: SIM_RULES.raft,
    machine: { ...SIM_RULES.machine, ...machine },
    stream: { ...SIM_RULES.stream, ...stream },
    binding: { ...SIM_RULES.binding, ...binding },
  };
}
