/** Extracts the nodes and relationships from the rows of a query. */
import type { JsonObject, JsonValue } from "../../../base/index.ts";
import { shown, usageError } from "../errors.ts";
import type { EntityLine } from "../jsonl.ts";
import { KeySet } from "../key-set.ts";
import { tagOf } from "./graph-data.ts";

interface Entity {
  readonly id: string;
  readonly labels: readonly string[];
  readonly type: string;
  readonly from: string;
  readonly to: string;
  readonly properties: JsonObject;
}

const node = ({ id, labels, properties }: Entity): EntityLine => ({
  type: "node",
  id,
  labels,
  properties,
});

const relationship = ({ id, type, from, to, properties }: Entity): EntityLine => ({
  type: "relationship",
  id,
  label: type,
  start: { id: from },
  end: { id: to },
  properties,
});

/** Yields the entities in a value, and undefined for anything else except null. */
export function* entitiesIn(value: JsonValue): Generator<EntityLine | undefined> {
  if (value === null) return;
  const [tag, content] =
    typeof value === "object" ? (tagOf(value as JsonObject) ?? []) : ["scalar"];
  if (tag === undefined) for (const item of Object.values(value)) yield* entitiesIn(item);
  else if (tag === "$node") yield node(content as unknown as Entity);
  else if (tag === "$edge") yield relationship(content as unknown as Entity);
  else if (tag === "$path") {
    const { nodes, edges } = content as unknown as Record<"nodes" | "edges", readonly Entity[]>;
    yield* nodes.map(node);
    yield* edges.map(relationship);
  } else yield undefined;
}

/** @param needsEndpoints - the format cannot refer to a node that is not in the file */
export function* distinctEntities(
  rows: () => Iterable<string>,
  needsEndpoints: boolean,
): Generator<EntityLine> {
  const seen = new KeySet();
  try {
    for (const [space, type] of ["node", "relationship"].entries())
      for (const row of rows())
        for (const entity of entitiesIn(JSON.parse(row))) {
          if (entity?.type !== type || !seen.add(space, entity.id)) continue;
          const ends =
            needsEndpoints && entity.type === "relationship" ? [entity.start, entity.end] : [];
          if (ends.some(({ id }) => !seen.has(0, id)))
            throw usageError(
              `the result has the relationship ${shown(entity.id)} without both of its nodes`,
              "return the nodes too, or export to a .jsonl file",
            );
          yield entity;
        }
  } finally {
    seen.close();
  }
}
