import { hash } from "node:crypto";
import { edgeKey, nodeKey } from "../../../storage/graph/command-keys.ts";
import type { QuerySource } from "../../../storage/index.ts";
import type { EntityKind } from "../../../storage/keyed-graph.ts";
import type { QueryContext, WriteSet } from "../../cypher/index.ts";
import { ID_END, ID_FIRST, RANGE_IDS } from "./id-blocks.ts";

interface TakenIds {
  /** @param number - the value of `id` */
  isTaken(kind: EntityKind, id: string, number: number): boolean;
}

/**
 * The ids of one statement are consecutive, so that related rows are stored together. A statement
 * that exhausts its range continues at a random id.
 */
export function freshIds(
  taken: TakenIds,
  random: () => number,
  firstId: number | undefined,
): QueryContext["newId"] {
  let next = firstId ?? 0;
  let end = firstId === undefined ? 0 : firstId + RANGE_IDS;
  const decimal = decimalWriter();
  return (kind) => {
    for (;;) {
      if (next === end) {
        next = ID_FIRST + Math.floor(random() * (ID_END - RANGE_IDS - ID_FIRST));
        end = next + RANGE_IDS;
      }
      const id = decimal(next);
      next += 1;
      if (!taken.isTaken(kind, id, next - 1)) return id;
    }
  };
}

const LAST_DIGITS = Array.from({ length: 100 }, (_, number) => String(number).padStart(2, "0"));

/** Like `String`, which is slow for large integers. Consecutive ones share their leading digits. */
function decimalWriter(): (id: number) => string {
  let first = -Infinity;
  let leading = "";
  return (id) => {
    if (id >= first && id < first + 100 && leading !== "") return leading + LAST_DIGITS[id - first];
    const text = String(id);
    first = id - (id % 100);
    leading = text.slice(0, -2);
    return text;
  };
}

/** A statement that generates more ids finds the gaps between stored ids instead. */
const SINGLE_LOOKUPS_MAX = 64;

/** The generated ids between `after` and `before` are not stored in the write set's `epoch`. */
interface Gap {
  readonly epoch: number;
  readonly after: number;
  readonly before: number;
}

/** Answers `isTaken` for generated ids, with one lookup for a whole run of unused ones. */
export function takenIds(writeSet: WriteSet, source: () => QuerySource): TakenIds {
  const gaps: Partial<Record<EntityKind, Gap>> = {};
  let lookups = 0;
  return {
    isTaken: (kind, id, number) => {
      const { epoch, nodes, edges } = writeSet;
      const gap = gaps[kind];
      if (gap?.epoch === epoch && gap.after < number && number < gap.before)
        return !writeSet.isClean && (kind === "node" ? nodes : edges).byId.has(id);
      lookups += 1;
      if (lookups % SINGLE_LOOKUPS_MAX === 0) {
        const page = { after: id, limit: 1 };
        const [next] = kind === "node" ? source().nodes(page) : source().edges(undefined, page);
        gaps[kind] = { epoch, after: number, before: firstIdFrom(next?.id) };
      }
      return writeSet.isTaken(kind, id);
    },
  };
}

/** The lowest generated id that does not sort before a stored id, which may be any string. */
function firstIdFrom(stored: string | undefined): number {
  if (stored === undefined) return ID_END;
  let low = ID_FIRST;
  for (let high = ID_END; low < high;) {
    const middle = Math.floor((low + high) / 2);
    if (String(middle) < stored) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Ids derived from a MERGE's pattern, for regions, which share no lock manager.
 * @param skipped - receives the keys of the ids that were tried
 */
export function derivedIds(
  source: () => QuerySource,
  skipped: Set<string>,
): QueryContext["mergedId"] {
  return (kind, description, salt) => {
    const id = derive(description, salt);
    skipped.add((kind === "node" ? nodeKey : edgeKey)(id));
    return source().hasRegionHistory?.(kind, id) ? undefined : id;
  };
}

function derive(description: string, salt: number): string {
  const digest = hash("sha256", `${salt}\0${description}`, "hex");
  return String(ID_FIRST + (Number.parseInt(digest.slice(0, 13), 16) % (ID_END - ID_FIRST)));
}
