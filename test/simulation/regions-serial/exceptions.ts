/** The facts that may differ from a serial order: those in conflict, and the documented exceptions. */

import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import type { Footprint, Statement } from "./statements.ts";

/** A statement that wrote something in its region. */
export interface Executed {
  readonly statement: Statement;
  /** The statements that its region had applied before. */
  readonly after: ReadonlySet<Executed>;
}

/** Facts and whole subjects. */
export type Places = readonly string[];

export interface History {
  readonly executed: readonly Executed[];
  /** The subject of each entity key. */
  readonly subjects: ReadonlyMap<string, string>;
  /** The subjects whose facts name a node: its relationships, and what it owns. */
  readonly attached: ReadonlyMap<string, Places>;
  readonly hasCollected: boolean;
}

export const isAmong = (fact: string, places: Places): boolean =>
  places.some((place) => fact === place || fact.startsWith(`${place} `));

const common = (some: Places = [], others: Places = []): Places => [
  ...some.filter((place) => isAmong(place, others)),
  ...others.filter((place) => isAmong(place, some)),
];
const overlap = (some?: Places, others?: Places): boolean => common(some, others).length > 0;
const union = (...lists: (Places | undefined)[]): Places => lists.flatMap((list) => list ?? []);
const writesOf = (one: Footprint): Places =>
  union(one.assigns, one.increments, one.replaces, one.merges, one.creates, one.deletes);

export function withAttached(places: Places = [], { attached }: History): Places {
  return union(places, ...places.map((place) => attached.get(place)));
}

const effectsOf = (one: Footprint, history: History): Places =>
  union(writesOf(one), withAttached(one.deletes, history));

/** No exception covers a dependency on something that the statement also writes or removes. */
const onlyRead = (places: Places | undefined, one: Footprint): Places =>
  (places ?? []).filter((place) => !overlap([place], writesOf(one)));

type Rule = (one: Footprint, concurrent: Footprint, history: History) => Places;

/** The exceptions in docs/concepts/conflicts.md. */
export const EXCEPTIONS = {
  "mixed order": (one, other) =>
    union(
      common(one.increments, union(other.assigns, other.replaces)),
      common(one.replaces, other.assigns),
    ),
  "write skew": (one, other, history) =>
    overlap(onlyRead(one.reads, one), writesOf(other)) ||
    overlap(onlyRead(one.binds, one), other.deletes)
      ? effectsOf(one, history)
      : [],
  // The increment operation, unlike Cypher, refuses a float.
  validation: (one, other, { executed }) =>
    "operations" in one &&
    executed.some(({ statement }) => /\$float|\.5/.test(JSON.stringify(statement)))
      ? common(one.increments, writesOf(other))
      : [],
  phantom: (one, other) =>
    union(
      common(one.merges, other.creates),
      common(one.misses, writesOf(other)),
      common(one.scans, union(other.creates, other.merges)),
    ),
  "collected id": (one, other, { hasCollected, executed }) => {
    const deleted = executed.flatMap(({ statement }) => statement.deletes ?? []);
    return hasCollected &&
      overlap(union(one.merges, one.binds), deleted) &&
      overlap(one.merges, other.merges)
      ? writesOf(one)
      : [];
  },
} satisfies Record<string, Rule>;

export type Exception = keyof typeof EXCEPTIONS;

export function placesOfException(name: Exception, history: History): Places {
  const { executed } = history;
  return executed.flatMap((one) =>
    executed
      .filter((other) => other !== one && !one.after.has(other) && !other.after.has(one))
      .flatMap((other) => EXCEPTIONS[name](one.statement, other.statement, history)),
  );
}

/** A conflict on a field accounts for that field. Any other accounts for the statements involved. */
export function placesOfConflict({ key, field }: Conflict, history: History): Places {
  const subject = history.subjects.get(key) as string;
  if (/^(consumed:)?(property|label):/.test(field))
    return [`${subject} ${field.replace(/^(consumed:)?(property:|label)/, "")}`];
  const involved = history.executed.filter(({ statement }) =>
    overlap([subject], union(writesOf(statement), statement.binds)),
  );
  return union(
    withAttached([subject], history),
    ...involved.map(({ statement }) => effectsOf(statement, history)),
  );
}

/** Adds what statements have computed from these places. */
export function withDerived(places: Places, history: History): Places {
  return history.executed.reduce(
    (all, { statement }) =>
      overlap(statement.reads, all) || statement.binds?.some((node) => all.includes(node))
        ? union(all, effectsOf(statement, history))
        : all,
    places,
  );
}
