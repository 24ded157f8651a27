import type { JsonValue } from "../../../base/index.ts";
import { type Membership, toMembership } from "../core/membership.ts";

const STATES = ["empty", "data", "rejoining"] as const;

/** A node's response to the question whether a cluster may be bootstrapped with it. */
export interface BootstrapReport {
  /** A `rejoining` node is empty because an operator has set its data aside. */
  readonly state: (typeof STATES)[number];
  readonly disk: string;
  /** The sorted ids with which this node would bootstrap unanimously; null if it would not. */
  readonly initialVoters: readonly string[] | null;
  /** The membership in entry 1, while the log holds nothing else. */
  readonly firstMembership: Membership | null;
  /** The nodes with data that have contacted this node while it was empty. */
  readonly survivors: readonly string[];
}

export function encodeBootstrapReport(report: BootstrapReport): JsonValue {
  return {
    state: report.state,
    disk: report.disk,
    initial_voters: report.initialVoters,
    first_membership: report.firstMembership as JsonValue,
    survivors: report.survivors,
  };
}

/** @returns undefined if the value is not a report */
export function decodeBootstrapReport(value: JsonValue): BootstrapReport | undefined {
  const fields = (value ?? {}) as { readonly [name: string]: JsonValue | undefined };
  const { disk, initial_voters: initialVoters, survivors } = fields;
  const state = STATES.find((name) => name === fields.state);
  if (state === undefined || typeof disk !== "string" || !isStrings(survivors)) return undefined;
  if (initialVoters !== null && !isStrings(initialVoters)) return undefined;
  const firstMembership = toMembership(fields.first_membership ?? null) ?? null;
  return {
    state,
    disk,
    initialVoters,
    firstMembership,
    survivors,
  };
}

function isStrings(value: JsonValue | undefined): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
