/** Finds out which types the stored values of a property have. */
import type { JsonValue } from "../../../base/index.ts";
import { cypherName } from "../quoting.ts";
import type { EntityKind } from "./graph-input.ts";
import type { ImportRun } from "./import-run.ts";

/** One stored value of each type, by the property's name. */
export type Examples = ReadonlyMap<string, readonly JsonValue[]>;

/** Reading the whole label would make a small import as expensive as the store is large. */
const SAMPLE_ENTITIES = 100;

/**
 * Strings that resemble numbers have an example of their own, because they make a number ambiguous.
 * @param owner - a label or a relationship type
 */
export async function readExamples(
  run: ImportRun,
  kind: EntityKind,
  owner: string,
  names: readonly string[],
): Promise<Examples> {
  const entity = `e:${cypherName(owner)}`;
  const examples = new Map<string, JsonValue[]>();
  // A rare property may be missing from the sample of the others.
  for (let open = names; open.length > 0; open = open.filter((name) => !examples.has(name))) {
    const rows = await run.query(
      `MATCH ${kind === "node" ? `(${entity})` : `()-[${entity}]->()`}
       WITH [${open.map((name) => `e.${cypherName(name)}`).join(", ")}] AS fields
       WHERE any(field IN fields WHERE field IS NOT NULL)
       WITH fields LIMIT ${SAMPLE_ENTITIES}
       UNWIND range(0, size(fields) - 1) AS at
       WITH at, fields[at] AS field WHERE field IS NOT NULL
       RETURN at, min(field), valueType(field) AS type, toFloatOrNull(field) IS NULL ORDER BY type`,
    );
    if (rows.length === 0) break;
    for (const [at, value = null] of rows) {
      const name = open[at as number] as string;
      examples.set(name, [...(examples.get(name) ?? []), value]);
    }
  }
  return examples;
}
