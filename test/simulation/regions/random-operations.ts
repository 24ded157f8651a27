import type { JsonValue } from "../../../pkg/base/index.ts";
import type { Operation } from "../../../pkg/storage/index.ts";
import type { SeededRandom } from "../../support/index.ts";

/** A small key space, so that regions write to the same entities. */
export const NODE_IDS: readonly string[] = ["a", "b"];
export const EDGE_IDS: readonly string[] = ["e", "f"];

/** The operations of one client command. */
export function randomOperations(random: SeededRandom): Operation[] {
  return Array.from({ length: random.pick([1, 1, 1, 2, 3]) }, () => randomOperation(random));
}

function randomOperation(random: SeededRandom): Operation {
  const id = random.pick(NODE_IDS);
  const kind = random.below(9);
  const value = random.pick<JsonValue>([1, 2, "x", null, [1], { k: 1 }]);
  const properties = Object.fromEntries([[random.pick(["p", "q", "n"]), value]]);
  if (kind < 3) {
    return { op: "put_node", id, labels: random.pick([[], ["A"], ["A", "B"]]), properties };
  }
  if (kind < 4) return { op: "patch_node", id, properties };
  if (kind < 5) return { op: "delete_node", id, detach: random.chance(2, 3) };
  const edge = random.pick(EDGE_IDS);
  if (kind < 6) return { op: "delete_edge", id: edge };
  const [from, to] = [random.pick(NODE_IDS), random.pick(NODE_IDS)];
  return { op: "put_edge", id: edge, from, to, type: random.pick(["T", "U"]), properties };
}
