import type { JsonObject, JsonValue } from "../../base/index.js";
import { canonicalText } from "../../storage/canonical.js";
import type { EntityKind, Put } from "./graph-input.js";
import type { ImportRun } from "./import-run.js";

const PATTERNS: Readonly<Record<EntityKind, string>> = { node: "(e)", relationship: "()-[e]->()" };

const lookup = (kind: EntityKind, result: string) =>
  `UNWIND $ids AS id MATCH ${PATTERNS[kind]} WHERE elementId(e) = id RETURN ${result}`;

export async function hasEntities(run: ImportRun, kind: EntityKind): Promise<boolean> {
  return (await run.query(`MATCH ${PATTERNS[kind]} RETURN 1 LIMIT 1`)).length > 0;
}

export async function existingNodeIds(run: ImportRun, ids: readonly string[]): Promise<string[]> {
  if (ids.length === 0) return [];
  return (await run.query(lookup("node", "id"), { ids })).map(([id]) => id as string);
}

/** @returns for each id that exists, whether the stored entity has the same content */
export async function compareWithStore(
  run: ImportRun,
  kind: EntityKind,
  puts: readonly Put[],
): Promise<ReadonlyMap<string, boolean>> {
  if (puts.length === 0) return new Map();
  const byId = new Map(puts.map((put) => [put.id, put]));
  const rows = await run.query(lookup(kind, "e"), { ids: [...byId.keys()] });
  return new Map(
    rows.map(([tagged]) => {
      const stored = Object.values(tagged as JsonObject)[0] as unknown as Put;
      return [stored.id, contentOf(stored) === contentOf(byId.get(stored.id) as Put)];
    }),
  );
}

function contentOf(entity: Put): string {
  const shape =
    "from" in entity ? [entity.from, entity.type, entity.to] : [...new Set(entity.labels)].sort();
  // Cypher does not distinguish a null property from an absent one.
  const values = Object.entries(entity.properties ?? {}).filter(([, value]) => value !== null);
  return canonicalText([shape, Object.fromEntries(values)] as JsonValue);
}
