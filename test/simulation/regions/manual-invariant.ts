import type { Conflict } from "../../../pkg/storage/crdt/conflicts/conflict.ts";
import { isViolation } from "./schema-model.ts";

/** The increments that an assignment replaces. The last item of each is their sum. */
type KnownRuns = readonly (readonly [...unknown[], number])[];

/** A change as it is sent. The invariant reads only that, and uses no code of the CRDT. */
interface SentChange {
  readonly origin: string;
  readonly seq: number;
  readonly seen: readonly (readonly [string, number])[];
  readonly writes: readonly {
    readonly key: string;
    readonly life: boolean;
    readonly keepsLife?: true;
    readonly fresh?: true;
    readonly shape?: unknown;
    readonly put?: readonly (readonly [string, unknown, KnownRuns?])[];
    readonly gone?: readonly (readonly [string, KnownRuns?])[];
    readonly runs?: readonly (readonly [string])[];
  }[];
}

interface Assignment {
  readonly change: SentChange;
  readonly value: string;
  /** A number, or 0 for a removal, less the increments that it replaces. The others add to it. */
  readonly base: number | undefined;
  /** It belongs to a resolution that deletes the entity, or leaves a deletion in force. */
  readonly mayBeHidden: boolean;
}

const follows = (later: SentChange, { origin, seq }: SentChange): boolean =>
  later.seen.some(([region, upTo]) => region === origin && upTo >= seq);

function baseOf(value: unknown, known: KnownRuns = []): number | undefined {
  if (typeof value !== "number") return undefined;
  return known.reduce((base, run) => base - (run.at(-1) as number), value);
}

const dotOf = ({ origin, seq }: SentChange): string => `${origin}:${seq}`;

/**
 * Finds the pairs of concurrent, different values that are neither listed nor named by a resolution.
 * A value is exempt if it was replaced by a writer that did not know the other: that write competes
 * in its place. So are two resolutions that both know of the entity's deletion: no reader sees
 * their values.
 * @param ids - those of the conflicts that are listed or were named
 */
export function unlistedPairs(
  texts: readonly string[],
  ids: readonly string[],
): { readonly pairs: number; readonly unlisted: readonly string[] } {
  const fields = new Map<string, Assignment[]>();
  const resets = new Map<string, SentChange[]>();
  const counters = new Set<string>();
  const deletions = new Map<string, SentChange[]>();
  for (const change of texts.map((text): SentChange => JSON.parse(text))) {
    for (const { key, life, keepsLife, fresh, shape, put, gone, runs } of change.writes) {
      const mayBeHidden = keepsLife === true || !life;
      const assign = (field: string, value: unknown, base?: number) =>
        fields
          .getOrInsert(`${key}/${field}/`, [])
          .push({ change, mayBeHidden, base, value: JSON.stringify([value]) });
      for (const [name, value, known] of put ?? [])
        assign(`property:${name}`, { value }, baseOf(value, known));
      for (const [name, known] of gone ?? []) assign(`property:${name}`, {}, baseOf(0, known));
      for (const [name] of runs ?? []) counters.add(`${key}/property:${name}/`);
      if (shape !== undefined) assign("shape", shape);
      // An edge can be deleted only for as long as its node is, which that node's conflict decides.
      if (!keepsLife && key.startsWith("n:")) assign("life", life);
      if (!life) deletions.getOrInsert(key, []).push(change);
      if (!life || fresh) resets.getOrInsert(key, []).push(change);
    }
  }
  const unlisted: string[] = [];
  let pairs = 0;
  for (const [prefix, assignments] of fields) {
    const [key = ""] = prefix.split("/");
    const writers = [...assignments.map(({ change }) => change), ...(resets.get(key) ?? [])];
    const knowsDeletion = (change: SentChange): boolean =>
      (deletions.get(key) ?? []).some((one) => one === change || follows(change, one));
    const listed = ids.filter((id) => id.startsWith(prefix)).map((id) => id.split(/[/,]/));
    for (const [at, { change: a, value, base, mayBeHidden }] of assignments.entries()) {
      for (const {
        change: b,
        value: other,
        base: otherBase,
        mayBeHidden: alsoHidden,
      } of assignments.slice(at + 1)) {
        if (value === other || a === b || follows(a, b) || follows(b, a)) continue;
        // With the increments that each writer has missed, the two values are equal.
        if (counters.has(prefix) && base !== undefined && base === otherBase) continue;
        if (writers.some((writer) => follows(writer, a) !== follows(writer, b))) continue;
        if (mayBeHidden && alsoHidden && knowsDeletion(a) && knowsDeletion(b)) continue;
        pairs += 1;
        if (!listed.some((dots) => dots.includes(dotOf(a)) && dots.includes(dotOf(b))))
          unlisted.push(`${prefix}${dotOf(a)},${dotOf(b)}`);
      }
    }
  }
  return { pairs, unlisted };
}

/** The conflicts that a region's own command has taken off its list without naming them. */
export function endedUnnamed(
  before: readonly Conflict[],
  after: readonly Conflict[],
  named: readonly string[],
): readonly string[] {
  // A hidden edge is listed against the latest deletion of its node, which a resolution repeats.
  const isSame = (a: Conflict, b: Conflict): boolean =>
    a.id === b.id || (a.kind === "edge_end" && a.key === b.key && a.field === b.field);
  return before
    .filter((one) => !isViolation(one) && !after.some((other) => isSame(one, other)))
    .map(({ id }) => id)
    .filter((id) => !named.includes(id));
}
