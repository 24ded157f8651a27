import type { Entries } from "../cypher/index.js";
import type { GraphSource, RangeEntry, SourceNode } from "../storage/graph-source.js";
import { type SchemaDefinition, valueKey } from "../storage/index.js";
import {
  isUnescaped,
  type NodeValue,
  nodeFromStored,
  plainName,
  SORT_KEY_BYTES_KEPT,
  sortKey,
  storedText,
  type Value,
} from "../values/index.js";

/** A node's values under a unique or key constraint. */
export interface UniqueValue {
  readonly constraint: SchemaDefinition;
  readonly values: readonly Value[];
  /** The lock key. Values that compare equal, such as 1 and 1.0, have the same one. */
  readonly key: string;
}

const PAGE = 64;

export function uniqueConstraints(source: GraphSource): SchemaDefinition[] {
  return source
    .definitions()
    .filter(({ type }) => type === "unique" || type === "key")
    .filter(({ properties }) => !properties.some(isUnescaped));
}

export const normalized = (value: Value): string => valueKey(JSON.parse(storedText(value)));

/** @returns undefined if the constraint does not apply to the node */
export function uniqueValue(
  constraint: SchemaDefinition,
  node: NodeValue | undefined,
): UniqueValue | undefined {
  const { label, properties } = constraint;
  if (!node?.labels.includes(label)) return undefined;
  const values = properties.map((name) => node.properties.get(plainName(name)) ?? null);
  if (values.includes(null)) return undefined;
  const key = `u:${[label, ...properties, ...values.map(normalized)].join("\0")}`;
  return { constraint, values, key };
}

/**
 * Checks unique constraints after each statement of a transaction. The state machine checks them
 * again at commit, together with existence constraints, which a later statement may still satisfy.
 */
export class UniqueCheck {
  /** The node to which this transaction last gave each unique value. */
  readonly #holders = new Map<string, string>();

  /**
   * @param latest - the statement's writes
   * @param all - the transaction's writes
   * @returns the message for the first duplicate
   */
  findViolation(
    constraints: readonly SchemaDefinition[],
    latest: Entries,
    all: Entries,
    source: GraphSource,
  ): string | undefined {
    for (const constraint of constraints) {
      const keyOf = (id: string): string | undefined => {
        const entry = all.nodes.get(id);
        if (entry?.deleted) return undefined;
        return uniqueValue(constraint, entry?.value ?? toValue(source.node(id)))?.key;
      };
      for (const [id, { base, value, deleted }] of latest.nodes) {
        const unique = deleted ? undefined : uniqueValue(constraint, value);
        if (unique === undefined) continue;
        // A merge between regions can leave duplicates, which do not prevent other writes.
        const isNew = unique.key !== uniqueValue(constraint, toValue(base))?.key;
        const candidates = [
          this.#holders.get(unique.key),
          ...(isNew ? stored(unique, source) : []),
        ];
        const other = candidates.find((one) => one && one !== id && keyOf(one) === unique.key);
        if (other !== undefined) return describe(constraint, other, id);
        if (isNew) this.#holders.set(unique.key, id);
      }
    }
    return undefined;
  }
}

const toValue = (node: SourceNode | undefined): NodeValue | undefined =>
  node && nodeFromStored(node);

function describe({ name, label, properties }: SchemaDefinition, one: string, other: string) {
  const fact = `nodes "${one}" and "${other}" have the same ${properties.join(", ")}`;
  return `constraint "${name}" on ${label}: ${fact}`;
}

/** The ids of stored nodes that may have the value. None while the index is being backfilled. */
function stored({ constraint, values }: UniqueValue, source: GraphSource): string[] {
  const { label } = constraint;
  const names = constraint.properties.map(plainName);
  if (names.length === 1) {
    const seek = { label, property: names[0] as string, value: storedText(values[0] as Value) };
    return (source.nodesByValue(seek, { limit: PAGE }) ?? []).map(({ id }) => id);
  }
  const index = source
    .orderedIndexes()
    .find((one) => one.label === label && one.properties.join("\0") === names.join("\0"));
  if (index === undefined) return [];
  const from = Buffer.concat(values.map(sortKey)).subarray(0, SORT_KEY_BYTES_KEPT);
  const seek = {
    index: index.id,
    from,
    to: Buffer.concat([from, Buffer.of(0)]),
    isDescending: false,
  };
  const ids: string[] = [];
  let after: RangeEntry | undefined;
  do {
    const page = source.nodesByRange(seek, { after, limit: PAGE });
    ids.push(...page.nodes.map(({ id }) => id));
    after = page.last;
  } while (after !== undefined);
  return ids;
}
