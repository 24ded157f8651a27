import assert from "node:assert/strict";
import { type Command, keyValue } from "../../examples/key-value/key-value.ts";
import type { SeededRandom } from "../../pkg/simulation/seeded-random.ts";

export type State = ReturnType<typeof keyValue.initial>;

function command(random: Pick<SeededRandom, "between" | "pick" | "chance">): Command {
  const key = random.pick(["a", "b", "c", "d"]);
  if (random.chance(1, 5)) return { op: "delete", key };
  return {
    op: "put",
    key,
    value: `${random.between(0, 99)}`,
    ...(random.chance(1, 4) && { version: 0 }),
  };
}

function invariant({ items, revision }: State): void {
  const versions = [...items.values()].map(({ version }) => version);
  assert.equal(new Set(versions).size, versions.length);
  assert.ok(versions.every((version) => version <= revision));
}

/** The key-value example, as options for `simulate`. */
export const example = { machine: keyValue, command, invariant };
