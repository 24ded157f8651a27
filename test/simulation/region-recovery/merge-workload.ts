import type { Operation, UserOperation } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";
import { createUser } from "../../support/user-operations.ts";

/** Definitions, and nodes that violate them when they come from another region. */
export function schemaOperations(random: SeededRandom): readonly Operation[] {
  if (random.chance(1, 2))
    return [{ op: "put_node", id: `v${random.below(4)}`, labels: ["A"], properties: { p: 1 } }];
  const name = random.pick(["c1", "c2"]);
  if (random.chance(1, 4)) return [{ op: "drop_schema", name }];
  const type = random.pick(["index", "unique", "unique", "exists"] as const);
  return [{ op: "create_schema", name, type, label: "A", properties: [random.pick(["p", "q"])] }];
}

export function userOperations(random: SeededRandom): readonly UserOperation[] {
  if (random.chance(1, 3)) return [{ op: "drop", name: "ann", ifExists: true }];
  return [
    createUser("ann", random.pick([[], ["reader"]] as const), `verifier ${random.below(100)}`),
  ];
}
