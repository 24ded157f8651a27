import { compareUtf8 } from "../../../base/index.ts";
import type { EntityKind, Key } from "../../../storage/keyed-graph.ts";
import { toVector, type VectorQuery } from "../../../storage/values/index.ts";
import type { Reservation } from "./memory.ts";
import type { ExecutionState } from "./state.ts";

export interface VectorSearch {
  readonly entity: EntityKind;
  /** The label, or the relationship type. */
  readonly label: string;
  readonly property: string;
  readonly query: VectorQuery;
  readonly count: number;
}

export interface Neighbor {
  readonly key: Key;
  readonly score: number;
  /** Read only to break a tie. */
  id: string | undefined;
}

const NEIGHBOR_BYTES = 128;
/** Candidates are trimmed when there are twice as many as wanted, and this many more. */
const SLACK = 64;

/**
 * Exact search of the snapshot and the transaction's writes. Yields pauses.
 * @returns the most similar entities, best first. Equal scores are ordered by id, because local
 * keys differ between replicas
 */
export function* nearestNeighbors(
  { entity, label, property, query, count }: VectorSearch,
  run: ExecutionState,
  memory: Reservation,
): Generator<null, readonly Neighbor[]> {
  const written = entity === "node" ? run.writeSet.nodes : run.writeSet.edges;
  const best = new Candidates(entity, count, run, memory);
  const column = run.graph.keyed.vectors(entity, property);
  for (let from: Key | undefined = 0; from !== undefined;) {
    const { keys, scores, next } = column.scan(label, from, query);
    for (let at = 0; at < keys.length; at += 1) {
      const score = scores[at] as number;
      if (score >= best.floor && !written.byKey.has(keys[at] as Key))
        best.add(keys[at] as Key, score);
    }
    from = next;
    yield null;
  }
  for (const key of written.named(label)) {
    const value = written.byKey.get(key)?.value.properties.get(property) ?? null;
    const vector = toVector(run.countWork(value));
    const score = vector === undefined ? Number.NaN : query.score(vector);
    if (score >= best.floor) best.add(key, score);
    if (run.isDue()) yield null;
  }
  return best.trim();
}

class Candidates {
  readonly entity: EntityKind;
  readonly count: number;
  readonly run: ExecutionState;
  readonly memory: Reservation;
  /** A lower score cannot be among the best. */
  floor = 0;
  readonly #all: Neighbor[] = [];
  #reserved = 0;

  constructor(entity: EntityKind, count: number, run: ExecutionState, memory: Reservation) {
    this.entity = entity;
    this.count = count;
    this.run = run;
    this.memory = memory;
  }

  add(key: Key, score: number): void {
    const size = this.#all.push({ key, score, id: undefined });
    if (size > this.#reserved) this.memory.grow(NEIGHBOR_BYTES);
    this.#reserved = Math.max(this.#reserved, size);
    if (size >= 2 * this.count + SLACK) this.floor = (this.trim().at(-1) as Neighbor).score;
  }

  trim(): readonly Neighbor[] {
    this.#all.sort((a, b) => b.score - a.score || compareUtf8(this.#idOf(a), this.#idOf(b)));
    this.#all.splice(this.count);
    return this.#all;
  }

  #idOf(neighbor: Neighbor): string {
    this.run.step();
    neighbor.id ??= this.run.graph.id(this.entity, neighbor.key);
    return neighbor.id;
  }
}
