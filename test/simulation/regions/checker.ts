import type { JsonValue } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import { compareHlc } from "../../../pkg/storage/crdt/merge/hlc.ts";
import type { RegionState } from "../../../pkg/storage/crdt/merge/region-state.ts";
import { type CrdtSimulation, DRIFT_MS_MAX, KEYS, outcomeOf } from "./crdt-simulation.ts";
import { type Expected, Oracle } from "./oracle.ts";

/** Checks convergence and correctness after all changes are delivered. Returns the violations. */
export function findProblems(simulation: CrdtSimulation): readonly string[] {
  const observers = [1, 2].map((n) => simulation.observer(simulation.random.fork(`order ${n}`)));
  const states = [...simulation.regions.map(({ state }) => state), ...observers];
  const outcomes = states.map(outcomeOf);
  const found = outcomes.some((outcome) => outcome !== outcomes[0])
    ? [`regions differ:\n${[...new Set(outcomes)].join("\n")}`]
    : [];
  found.push(...clockProblems(simulation));
  const { strategy } = simulation.options;
  const [first] = states;
  if (first === undefined || typeof strategy !== "string") return found;
  return [...found, ...contentProblems(first, simulation, strategy === "first_write_wins")];
}

/**
 * A write's timestamp must exceed those of its causal predecessors, unless a clock exceeded the
 * drift bound.
 */
function clockProblems(simulation: CrdtSimulation): string[] {
  const found: string[] = [];
  for (const { change: later } of simulation.events) {
    for (const { change: earlier } of simulation.events) {
      const isSame = later.origin === earlier.origin;
      if (!(isSame ? earlier.seq < later.seq : knows(later, earlier))) continue;
      const isFar = !isSame && earlier.ms > later.ms + DRIFT_MS_MAX;
      if (compareHlc(later, earlier) <= 0 && !(isFar || simulation.alarms > 0)) {
        found.push(
          `${later.origin}:${later.seq} has an earlier timestamp than a causal predecessor`,
        );
      } else if (isSame && compareHlc(later, earlier) <= 0) {
        found.push(`the clock of ${later.origin} went back at ${later.seq}`);
      }
    }
  }
  return found;
}

function knows(
  later: { readonly seen: ReadonlyMap<string, number> },
  earlier: { readonly origin: string; readonly seq: number },
): boolean {
  return (later.seen.get(earlier.origin) ?? 0) >= earlier.seq;
}

function contentProblems(
  state: RegionState,
  simulation: CrdtSimulation,
  firstWins: boolean,
): string[] {
  const oracle = new Oracle(simulation.events, firstWins);
  const open = new Set(state.conflicts().map(({ id }) => id));
  const found: string[] = [];
  const check = (what: string, is: unknown, expected: unknown) => {
    const [a, b] = [is, expected].map((value) => canonicalText((value ?? null) as JsonValue));
    if (a !== b) found.push(`${what} is ${a}, not ${b}`);
  };
  const isListed = (key: string, field: string, versions: readonly string[]) =>
    open.has(`${key}/${field}/${[...versions].sort().join(",")}`);
  for (const key of KEYS) {
    const existence = oracle.existence(key);
    check(`conflict over ${key}`, isListed(key, "life", existence.versions), existence.disagrees);
    const image = state.image(key);
    if (key.startsWith("n:"))
      check(`existence of ${key}`, image !== undefined, existence.winner === true);
    if (image === undefined) continue;
    for (const label of ["A", "B"]) {
      check(`${label} of ${key}`, image.labels.includes(label), oracle.hasLabel(key, label));
    }
    for (const name of ["x", "y"]) {
      const where = `${name} of ${key}`;
      const counts = oracle.increments(key, name).length > 0;
      const { disagrees, versions, winner } = oracle.property(key, name);
      if (!counts) {
        check(where, image.properties[name], winner);
        check(`conflict of ${where}`, isListed(key, `property:${name}`, versions), disagrees);
      } else if (!oracle.hasSeveralIncarnations(key) && versions.length < 2) {
        check(where, image.properties[name], oracle.sum(key, name));
      }
    }
  }
  return found;
}

/** Finds conflicts that a write superseded without listing them as closed. */
export function unlisted(simulation: CrdtSimulation): readonly string[] {
  const found: string[] = [];
  for (const [at, { change, writes }] of simulation.events.entries()) {
    const before = simulation.events.slice(0, at).filter(({ change: earlier }) => {
      return earlier.origin === change.origin || knows(change, earlier);
    });
    const oracle = new Oracle(before, simulation.options.strategy === "first_write_wins");
    const listed = new Set(change.closed.map(({ id }) => id));
    for (const { key, properties } of writes) {
      const existence = oracle.existence(key);
      const fields: (readonly [string, Expected])[] = [["life", existence]];
      for (const name of existence.winner === true ? (properties?.keys() ?? []) : []) {
        if (oracle.increments(key, name).length > 0) continue;
        fields.push([`property:${name}`, oracle.property(key, name)]);
      }
      for (const [field, { disagrees, versions }] of fields) {
        const id = `${key}/${field}/${[...versions].sort().join(",")}`;
        if (disagrees && !listed.has(id)) found.push(`${change.origin}:${change.seq} hides ${id}`);
      }
    }
  }
  return found;
}
