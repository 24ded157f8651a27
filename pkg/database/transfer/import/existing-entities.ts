import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { canonicalText } from "../../../storage/canonical.ts";
import type { Operation } from "../../../storage/graph/graph.ts";
import { storedName } from "../../../storage/values/stored.ts";
import { RecordError, shown } from "../errors.ts";
import type { EntityCounts, ImportOptions } from "../options.ts";
import { cypherName } from "../quoting.ts";
import { type EntityKey, hasSameKey, keyName } from "./entity-key.ts";
import type { EntityKind, EntityRecord, Put } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";

const PATTERNS: Readonly<Record<EntityKind, string>> = { node: "(e)", relationship: "()-[e]->()" };

const lookup = (kind: EntityKind, result: string) =>
  `UNWIND $ids AS id MATCH ${PATTERNS[kind]} WHERE elementId(e) = id RETURN ${result}`;

export async function hasEntities(run: ImportRun, kind: EntityKind): Promise<boolean> {
  return (await run.query(`MATCH ${PATTERNS[kind]} RETURN 1 LIMIT 1`)).length > 0;
}

export async function existingIds(
  run: ImportRun,
  kind: EntityKind,
  ids: readonly string[],
): Promise<ReadonlySet<string>> {
  if (ids.length === 0) return new Set();
  return new Set((await run.query(lookup(kind, "id"), { ids })).map(([id]) => id as string));
}

/** Reads one property of the nodes that exist, because whole nodes can be large. */
export async function readProperty(
  run: ImportRun,
  ids: readonly string[],
  property: string,
): Promise<readonly (readonly [id: string, labels: string[], value: JsonValue])[]> {
  if (ids.length === 0) return [];
  const rows = await run.query(lookup("node", `id, labels(e), e.${cypherName(property)}`), { ids });
  return rows as [string, string[], JsonValue][];
}

export async function readStored(
  run: ImportRun,
  kind: EntityKind,
  ids: readonly string[],
): Promise<ReadonlyMap<string, Put>> {
  if (ids.length === 0) return new Map();
  const op = kind === "node" ? "put_node" : "put_edge";
  const rows = await run.query(lookup(kind, "e"), { ids });
  return new Map(
    rows.map(([tagged]) => {
      const stored = { ...(Object.values(tagged as JsonObject)[0] as object), op } as Put;
      return [stored.id, stored];
    }),
  );
}

export interface KeyedRecord extends EntityRecord {
  /** Its place among the records of all passes. */
  readonly position: number;
  /** The id in the input. Matching replaces that of `put` with the stored one. */
  readonly inputId: string;
  readonly key: EntityKey | undefined;
  /** `extend` updates if that changes no stored value, and otherwise fails. */
  readonly policy: NonNullable<ImportOptions["existing"]> | "extend";
}

export interface Decision {
  readonly outcome: keyof EntityCounts | "bad";
  readonly operation?: Operation;
  /** The entity after the operation. */
  readonly result?: Put;
}

const ABSENT = { exists: false } as const;
const PRESENT = { exists: true } as const;

/**
 * Gives a record's values their final types. Call before `decide`.
 * @returns the reason for which the record is bad, if a value that it would write is in doubt
 */
export function applyStoredTypes(
  { put, policy, retype }: KeyedRecord,
  stored: Put | undefined,
): string | undefined {
  try {
    if (retype) put.properties = retype(put.properties ?? {}, stored?.properties ?? {});
    return undefined;
  } catch (error) {
    if (!(error instanceof RecordError)) throw error;
    return stored !== undefined && policy === "keep" ? undefined : error.message;
  }
}

/** Decides what a record does to the entity that has its id. */
export function decide(record: KeyedRecord, stored: Put | undefined): Decision {
  const { put, policy } = record;
  if (stored === undefined) {
    put.if = ABSENT;
    return { outcome: "created", operation: put, result: put };
  }
  delete put.if;
  if (contentOf(stored) === contentOf(put)) return { outcome: "unchanged" };
  if (policy === "replace") return { outcome: "replaced", operation: put, result: put };
  if (policy === "update" || policy === "extend") return update(record, stored);
  return { outcome: policy === "keep" ? "kept" : "bad" };
}

/** Patches the entity, so that concurrent writes to its other properties survive. */
function update({ put, key, policy, nulls = [] }: KeyedRecord, stored: Put): Decision {
  const before = valuesOf(stored);
  const given = valuesOf(put);
  const hasKey = key !== undefined && hasSameKey(key, stored, put);
  // The stored key keeps its type.
  const fixed = hasKey ? key.properties.map(storedName) : [];
  const changes = [...new Set([...nulls, ...given.keys()])]
    .map((name) => [name, given.get(name) ?? null] as const)
    .filter(
      ([name, value]) =>
        !fixed.includes(name) && canonicalText(value) !== canonicalText(before.get(name) ?? null),
    );
  const result = {
    ...put,
    properties: Object.fromEntries(
      [...new Map([...before, ...changes])].filter(([, value]) => value !== null),
    ),
  };
  if (result.op === "put_node" && stored.op === "put_node")
    result.labels = [...new Set([...(stored.labels ?? []), ...(result.labels ?? [])])];
  const isReshaped = canonicalText(shapeOf(result)) !== canonicalText(shapeOf(stored));
  const isMoved = isReshaped && put.op === "put_edge";
  if (policy === "extend" && (!hasKey || isMoved || changes.some(([name]) => before.has(name))))
    return { outcome: "bad" };
  if (changes.length === 0 && !isReshaped) return { outcome: "unchanged" };
  const patch = { id: put.id, properties: Object.fromEntries(changes), if: PRESENT };
  const operation: Operation =
    result.op === "put_edge"
      ? { op: "patch_edge", ...patch }
      : { op: "patch_node", ...patch, ...(isReshaped && { labels: result.labels ?? [] }) };
  return { outcome: "updated", operation: isMoved ? result : operation, result };
}

export function differs({ put, inputId, key }: KeyedRecord): string {
  const kind = put.op === "put_node" ? "node" : "relationship";
  const match =
    key === undefined || put.id === inputId ? "" : `, which has the same key ${keyName(key)},`;
  const apart = key?.isDeclared
    ? ""
    : `; ${inputId === "" ? "--append" : "--id-prefix"} adds the row beside it`;
  return `${kind} ${shown(put.id)}${match} exists with other content: choose --existing update, --existing keep or --existing replace${apart}`;
}

/** Cypher does not distinguish a null property from an absent one. */
const valuesOf = ({ properties = {} }: Put): ReadonlyMap<string, JsonValue> =>
  new Map(Object.entries(properties).filter(([, value]) => value !== null));

const shapeOf = (entity: Put): string[] =>
  entity.op === "put_edge"
    ? [entity.from, entity.type, entity.to]
    : [...new Set(entity.labels)].sort();

const contentOf = (entity: Put): string =>
  canonicalText([shapeOf(entity), Object.fromEntries(valuesOf(entity))]);
