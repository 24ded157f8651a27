import { valueKey } from "../../../storage/canonical.ts";
import { duplicateMessage } from "../../../storage/index/violation-messages.ts";
import type { QuerySource, SchemaDefinition } from "../../../storage/index.ts";
import {
  type EdgeValue,
  type NodeValue,
  plainName,
  toStored,
  type Value,
} from "../../../storage/values/index.ts";
import type { Entries } from "../../cypher/index.ts";
import { baseValue, entriesUnder, isCovered } from "./constrained-entities.ts";

/** An entity's values under a unique or key constraint. */
export interface UniqueValue {
  readonly constraint: SchemaDefinition;
  readonly values: readonly Value[];
  /** The lock key. Values that compare equal, such as 1 and 1.0, have the same one. */
  readonly key: string;
}

export type SavedHolders = readonly (readonly [key: string, id: string])[];

/** More than one entity holds a unique value only after a merge between regions. */
const HOLDERS_MAX = 64;

export const normalized = (value: Value): string => valueKey(toStored(value));

/** @returns undefined if the constraint requires no unique value of the entity */
export function uniqueValue(
  constraint: SchemaDefinition,
  entity: NodeValue | EdgeValue | undefined,
): UniqueValue | undefined {
  const { type, label, properties } = constraint;
  if (type !== "unique" && type !== "key") return undefined;
  if (entity === undefined || !isCovered(constraint, entity)) return undefined;
  const values = properties.map((name) => entity.properties.get(plainName(name)) ?? null);
  if (values.includes(null)) return undefined;
  const prefix = constraint.entity === undefined ? "u" : "eu";
  const key = `${prefix}:${[label, ...properties, ...values.map(normalized)].join("\0")}`;
  return { constraint, values, key };
}

/**
 * Checks unique constraints after each statement of a transaction. The state machine checks them
 * again at commit.
 */
export class UniqueCheck {
  /** The entity to which this transaction last gave each unique value. */
  readonly #holders: Map<string, string>;

  constructor(saved?: SavedHolders) {
    this.#holders = new Map(saved);
  }

  save(): SavedHolders {
    return [...this.#holders];
  }

  /**
   * @param latest - the statement's writes
   * @param all - the transaction's writes
   * @returns the message for the first duplicate
   */
  findViolation(
    constraints: readonly SchemaDefinition[],
    latest: Entries,
    all: Entries,
    source: QuerySource,
  ): string | undefined {
    return findDuplicate(constraints, latest, all, source, ({ key }, id, isNew) => {
      const previous = this.#holders.get(key);
      if (isNew) this.#holders.set(key, id);
      return previous === undefined ? [] : [previous];
    });
  }
}

/**
 * @param writtenHolders - the written entities that may share a value with the entity `id`
 * @returns the message for the first duplicate among `latest`
 */
export function findDuplicate(
  constraints: readonly SchemaDefinition[],
  latest: Entries,
  all: Entries,
  source: QuerySource,
  writtenHolders: (unique: UniqueValue, id: string, isNew: boolean) => readonly string[],
): string | undefined {
  for (const constraint of constraints) {
    const keyOf = (id: string): string | undefined => {
      const entry = entriesUnder(constraint, all).get(id);
      if (entry !== undefined)
        return entry.deleted ? undefined : uniqueValue(constraint, entry.value)?.key;
      const record = constraint.entity === undefined ? source.node(id) : source.edge(id);
      return uniqueValue(constraint, baseValue(record))?.key;
    };
    for (const [id, { base, value, deleted }] of entriesUnder(constraint, latest)) {
      const unique = deleted ? undefined : uniqueValue(constraint, value);
      if (unique === undefined) continue;
      // A merge between regions can leave duplicates, which do not prevent other writes.
      const isNew = unique.key !== uniqueValue(constraint, baseValue(base))?.key;
      const candidates = [
        ...writtenHolders(unique, id, isNew),
        ...(isNew ? storedHolders(unique, source) : []),
      ];
      const other = candidates.find((one) => one !== id && keyOf(one) === unique.key);
      if (other !== undefined) return duplicateMessage(constraint, [[other, id]]);
    }
  }
  return undefined;
}

function storedHolders(
  { constraint, values }: UniqueValue,
  source: QuerySource,
): readonly string[] {
  const key = normalized(values.length === 1 ? (values[0] as Value) : values);
  return source.indexedIds(constraint.name, key, HOLDERS_MAX);
}
