import { ReplicationError } from "../../../replication/index.ts";
import type { CreationBatch } from "../../../storage/graph/creation-batch.ts";
import type { CreationShape } from "../../../storage/graph/creations.ts";
import type { Operation } from "../../../storage/index.ts";
import { plainName, storedName } from "../../../storage/values/index.ts";
import type { SchemaRule } from "../cypher/schema-rules.ts";

type Writes = readonly Operation[] | CreationBatch;

/**
 * Refuses the writes that an ineffective constraint should have checked. The replicas cannot do
 * that, because they must replay earlier entries as before.
 * @param rules - the ineffective ones at the start; no later write creates another
 * @param reread - resolves to those that remain after all acknowledged writes
 * @returns a check that returns undefined if no such constraint can concern the writes
 */
export function guardConstraints(
  rules: readonly SchemaRule[],
  reread: () => Promise<readonly SchemaRule[]>,
): (writes: Writes) => Promise<void> | undefined {
  let remaining = rules;
  const concerned = (writes: Writes) =>
    remaining.find((rule) => rule.type !== "index" && concerns(rule, writes));
  return (writes) =>
    concerned(writes) &&
    reread().then((current) => {
      remaining = current;
      const rule = concerned(writes);
      if (rule === undefined) return;
      const message = `nothing was written: constraint "${rule.name}" has not been enforced, and cannot check this write. Delete the entities or properties that violate it, and run its CREATE CONSTRAINT again; or run DROP CONSTRAINT`;
      throw new ReplicationError("CONSTRAINT_VIOLATED", message);
    });
}

/** A patch does not name its entity's labels, so any assignment of the property counts. */
function concerns({ label, properties }: SchemaRule, writes: Writes): boolean {
  const names = properties.map((name) => storedName(plainName(name)));
  const hasLabel = ({ labels, type }: Partial<CreationShape>) =>
    type === label || labels?.includes(label) === true;
  if ("data" in writes)
    return JSON.parse(Buffer.from(writes.data).toString()).ops.shapes.some(hasLabel);
  return writes.some((one) => {
    if (one.op === "put_node" || one.op === "put_edge") return hasLabel(one);
    if (one.op === "increment_node" || one.op === "increment_edge")
      return names.includes(one.property);
    if (one.op !== "patch_node" && one.op !== "patch_edge") return false;
    const assigns = names.some((name) => (one.properties?.[name] ?? null) !== null);
    return assigns || (one.op === "patch_node" && hasLabel(one));
  });
}
