/** Finds every property of a label: by one scan, and from then on in the change stream. */
import type { JsonObject, Position } from "../../../base/index.ts";
import { ReplicationError } from "../../../replication/errors.ts";
import type { SqlReader } from "../../../storage/index.ts";
import { type LabelSchema, propertyTypesOf } from "../../sql/index.ts";

export type SurveyedGraph = Pick<SqlReader, "source" | "position" | "outlines" | "changesAfter">;

/** Extends the schemas to all properties that their labels have in the reader's snapshot. */
export function survey(reader: SurveyedGraph, schemas: readonly LabelSchema[]): void {
  const now = reader.position;
  const isBehind = ({ complete }: LabelSchema) =>
    complete !== undefined && complete.from <= now.index && complete.to.index < now.index;
  follow(reader, schemas.filter(isBehind), now);
  for (const schema of schemas)
    if (!schema.isCompleteAt(now.index))
      scan(reader, schema, isBehind(schema) ? (schema.complete?.to.index as number) : -1, now);
}

/** Gives up if the changes are no longer retained, or outnumber the nodes. */
function follow(reader: SurveyedGraph, schemas: readonly LabelSchema[], now: Position): void {
  const [oldest] = schemas
    .flatMap((one) => one.complete?.to ?? [])
    .sort((a, b) => a.index - b.index);
  if (oldest === undefined) return;
  const starts = schemas.map(({ complete }) => complete?.from as number);
  const byLabel = new Map(schemas.map((schema) => [schema.label, schema]));
  let budget = schemas.reduce((sum, { label }) => sum + reader.source.countNodes(label), 0);
  for (let after = oldest; ;) {
    const changes = budget < 0 ? undefined : reader.changesAfter(after);
    if (changes === undefined) return;
    for (const effect of changes.flatMap(({ effects }) => effects)) {
      budget -= 1;
      if (effect.kind !== "node_put") continue;
      const { id, labels, properties } = effect.node;
      for (const schema of labels.flatMap((label) => byLabel.get(label) ?? [])) {
        const types = propertyTypesOf(properties as JsonObject);
        if (schema.covers(types)) continue;
        if (!addNode(reader, schema, id)) return;
        // An earlier snapshot can still show this version. Its types must not outlast it.
        schema.addSample(types.map(([key]) => [key, null]));
      }
    }
    const last = changes.at(-1);
    if (last === undefined) break;
    after = last;
  }
  for (const [at, schema] of schemas.entries())
    schema.complete = { from: starts[at] as number, to: now };
}

/** @param version - only the nodes that have changed after this log index are read */
function scan(reader: SurveyedGraph, schema: LabelSchema, version: number, now: Position): void {
  let isIntact = true;
  for (const [id, outline] of reader.outlines(schema.label, version)) {
    if (schema.isTruncated) return;
    if (!isCovered(schema, outline)) isIntact = addNode(reader, schema, id) && isIntact;
  }
  if (isIntact) schema.complete = { from: now.index, to: now };
}

function isCovered(schema: LabelSchema, outline: string): boolean {
  try {
    return schema.covers(propertyTypesOf(JSON.parse(outline)));
  } catch {
    // An outline is not verified. Reading the node finds out whether it is corrupt.
    return false;
  }
}

/** @returns false for a corrupt node, which fails only the statements that read it */
function addNode({ source }: SurveyedGraph, schema: LabelSchema, id: string): boolean {
  try {
    const node = source.node(id);
    if (node?.labels.includes(schema.label))
      schema.addSample(propertyTypesOf(JSON.parse(node.properties)));
    return true;
  } catch (error) {
    if (error instanceof ReplicationError && error.code === "STORAGE_FAILED") return false;
    throw error;
  }
}
