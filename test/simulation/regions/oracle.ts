import type { JsonValue } from "../../../pkg/base/index.ts";
import { canonicalText } from "../../../pkg/storage/canonical.ts";
import type { Event } from "./crdt-simulation.ts";

/** One write to one field, with its command. */
interface FieldWrite {
  readonly event: Event;
  /** undefined for a removal. */
  readonly value: JsonValue | undefined;
}

/** The expected state of one field, derived from the whole causal history. */
export interface Expected {
  readonly versions: readonly string[];
  readonly winner: JsonValue | undefined;
  readonly disagrees: boolean;
}

/** Whether `earlier` happened before `later`. */
function observed(later: Event, earlier: Event): boolean {
  const [a, b] = [later.change, earlier.change];
  if (a.origin === b.origin) return b.seq < a.seq;
  return (a.seen.get(b.origin) ?? 0) >= b.seq;
}

const nameOf = ({ change }: Event): string => `${change.origin}:${change.seq}`;

function isLater(a: Event, b: Event): boolean {
  const [x, y] = [a.change, b.change];
  if (x.ms !== y.ms) return x.ms > y.ms;
  if (x.counter !== y.counter) return x.counter > y.counter;
  return x.origin > y.origin;
}

/**
 * An independent reference model of the merge. For each field it scans the whole history and
 * selects the writes that no other write causally follows.
 */
export class Oracle {
  readonly #events: readonly Event[];
  readonly #firstWins: boolean;

  constructor(events: readonly Event[], firstWins: boolean) {
    this.#events = events;
    this.#firstWins = firstWins;
  }

  existence(key: string): Expected {
    return this.#decide(
      this.#writes(key, (write) => [write.existence]),
      [],
    );
  }

  property(key: string, name: string): Expected {
    const writes = this.#events.flatMap((event) => {
      const sent = event.change.entities.find((entity) => entity.key === key);
      const hit = sent?.properties.find((property) => property.name === name);
      return hit === undefined ? [] : [{ event, value: hit.value }];
    });
    return this.#decide(writes, this.#incarnations(key));
  }

  hasLabel(key: string, label: string): boolean {
    const writes = this.#writes(key, ({ labels }) => {
      const present = labels?.get(label);
      return present === undefined ? [] : [present];
    });
    return this.#frontier(writes, this.#incarnations(key)).some(({ value }) => value === true);
  }

  /** The commands that incremented the property. */
  increments(key: string, name: string): readonly (readonly [event: Event, by: number])[] {
    return this.#events.flatMap((event) => {
      const write = event.writes.find((candidate) => candidate.key === key);
      const by = write?.increments?.get(name);
      return by === undefined ? [] : [[event, typeof by === "number" ? by : by.by] as const];
    });
  }

  /** The winning value plus the increments that its writer had not observed. */
  sum(key: string, name: string): JsonValue | undefined {
    const { winner, versions } = this.property(key, name);
    if (winner !== undefined && typeof winner !== "number") return winner;
    const counting = this.#events.find((event) => nameOf(event) === versions[0]);
    const missing = this.increments(key, name).filter(
      ([event]) => counting === undefined || !(event === counting || observed(counting, event)),
    );
    if (missing.length === 0) return winner;
    return missing.reduce((sum, [, by]) => sum + by, (winner as number | undefined) ?? 0);
  }

  /** The commands that started a new incarnation of the entity. */
  #incarnations(key: string): readonly Event[] {
    return this.#events.filter(({ change }) =>
      change.entities.some((entity) => entity.key === key && entity.fresh === true),
    );
  }

  hasSeveralIncarnations(key: string): boolean {
    return this.#incarnations(key).length > 1;
  }

  #writes(
    key: string,
    read: (write: Event["writes"][number]) => readonly (JsonValue | undefined)[],
  ): readonly FieldWrite[] {
    return this.#events.flatMap((event) =>
      event.writes
        .filter((write) => write.key === key)
        .flatMap((write) => read(write).map((value) => ({ event, value }))),
    );
  }

  #frontier(writes: readonly FieldWrite[], begins: readonly Event[]): readonly FieldWrite[] {
    return writes.filter(
      ({ event }) =>
        !writes.some((other) => observed(other.event, event)) &&
        !begins.some((begin) => begin !== event && observed(begin, event)),
    );
  }

  #decide(writes: readonly FieldWrite[], begins: readonly Event[]): Expected {
    const front = [...this.#frontier(writes, begins)].sort((a, b) =>
      isLater(a.event, b.event) !== this.#firstWins ? -1 : 1,
    );
    const texts = new Set(
      front.map(({ value }) => (value === undefined ? "" : canonicalText(value))),
    );
    return {
      versions: front.map(({ event }) => nameOf(event)),
      winner: front[0]?.value,
      disagrees: texts.size > 1,
    };
  }
}
