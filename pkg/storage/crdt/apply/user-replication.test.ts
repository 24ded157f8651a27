import { afterEach, expect, it } from "vitest";
import {
  AP,
  closeAll,
  EU,
  exchange,
  MANY,
  Node,
  pair,
  settingsOf,
  US,
} from "../../../../test/support/crdt.ts";
import { createUser } from "../../../../test/support/user-operations.ts";
import { NO_POSITION } from "../../../base/index.ts";
import { USER_ROLES } from "../../../base/user-roles.ts";
import { type SeededRandom, seededRandom } from "../../../simulation/index.ts";
import { encodeUserCommand, type UserOperation } from "../../users/user-command.ts";
import { parseChange } from "../codec/change-codec.ts";
import { encodeRegionOperation } from "../codec/region-commands.ts";
import type { StrategyName } from "../codec/region-settings.ts";

afterEach(closeAll);

const STRATEGIES: readonly StrategyName[] = ["last_write_wins", "first_write_wins", "manual"];
const at = (second: number) => new Date(Date.UTC(2026, 5, 1, 0, 0, second)).toISOString();
const run = (node: Node, second: number, ...operations: readonly UserOperation[]) =>
  node.run(encodeUserCommand(operations), at(second));
const usersOf = (node: Node) => node.storage.users(NO_POSITION);

const name = "ann";
const password = (verifier: string): UserOperation => ({ op: "alter", name, verifier });
const drop: UserOperation = { op: "drop", name };

it.each<[string, UserOperation[], UserOperation[], object | undefined]>([
  [
    "different fields both apply",
    [password("new")],
    [{ op: "grant", name, roles: ["admin"] }],
    { verifier: "new", roles: ["read", "admin"] },
  ],
  ["a drop wins", [drop], [password("new")], undefined],
  [
    "a revocation wins",
    [{ op: "revoke", name, roles: ["write"] }],
    [{ op: "grant", name, roles: ["write"] }],
    { roles: ["read"] },
  ],
  [
    "a suspension wins",
    [{ op: "alter", name, suspended: true }],
    [{ op: "alter", name, suspended: false }],
    { suspended: true },
  ],
  ["the later password wins", [password("earlier")], [password("later")], { verifier: "later" }],
  [
    "a reset precedes the user's own change",
    [password("reset")],
    [{ op: "alter", name, verifier: "own", ifVerifier: "verifier of ann" }],
    { verifier: "reset" },
  ],
  [
    "a new user of the name gets no role of the old one",
    [drop, createUser(name)],
    [{ op: "grant", name, roles: ["admin"] }],
    { roles: [] },
  ],
])("MR-55 %s, under every strategy", async (_, earlier, later, expected) => {
  for (const strategy of STRATEGIES) {
    const [eu, us] = await pair(strategy);
    for (const node of [eu, us]) await node.raise(7);
    await run(eu, 0, createUser(name, ["read"]));
    await exchange(eu, us);
    expect(await run(eu, 1, ...earlier)).toMatchObject({ ok: true });
    expect(await run(us, 2, ...later)).toMatchObject({ ok: true });
    await exchange(eu, us);
    expect(await usersOf(eu)).toMatchObject(expected === undefined ? [] : [expected]);
    expect(await usersOf(us)).toEqual(await usersOf(eu));
    await run(us, 3, { ...createUser(name, ["write"], "afterwards"), onConflict: "replace" });
    await exchange(eu, us);
    expect(await usersOf(eu)).toMatchObject([
      { verifier: "afterwards", roles: ["write"], suspended: false },
    ]);
    expect(eu.storage.endedConflicts("", 10).conflicts).toEqual([]);
  }
});

function randomOperation(random: SeededRandom, step: number): UserOperation {
  const [name, to] = random.shuffle(["a", "b", "c"]) as [string, string];
  const [roles, generation] = [[random.pick(USER_ROLES)], `g${step}`];
  return random.pick<UserOperation>([
    { ...createUser(name, roles, `v${step}`), onConflict: "replace", generation },
    createUser(name, roles, `v${step}`),
    { op: "alter", name, verifier: `v${step}`, generation },
    { op: "alter", name, suspended: random.chance(1, 2) },
    { op: random.pick(["grant", "revoke"] as const), name, roles },
    { op: "rename", name, to, generation },
    { op: "drop", name },
  ]);
}

it.each([...STRATEGIES.map((strategy) => [strategy, 7] as const), ["manual", 8] as const])(
  "MR-55 three regions converge under %s at level %d, and list no verifier",
  async (strategy, level) => {
    const random = seededRandom(strategy);
    const all = [EU, US, AP];
    const nodes = await Promise.all(
      all.map((one) => Node.bootstrapped(settingsOf(one, all, strategy))),
    );
    for (const node of nodes) await node.raise(level);
    const collect = encodeRegionOperation({ op: "forget", beforeMs: 2 ** 50, after: "" });
    for (let step = 1; step <= 200; step += 1) {
      const [node, other] = random.shuffle(nodes) as [Node, Node];
      if (random.chance(1, 3)) await node.pullFrom(other);
      else if (random.chance(1, 8)) await node.run(collect);
      else await run(node, random.between(0, 50), randomOperation(random, step));
      expect(node.storage.conflicts("", 10).conflicts).toEqual([]);
      if (step % 20 !== 0) continue;
      for (let round = 0; round < 3; round += 1)
        for (const [index, one] of nodes.entries())
          await exchange(one, nodes[(index + 1) % 3] as Node);
      for (const one of nodes)
        expect(await usersOf(one), `step ${step}`).toEqual(await usersOf(node));
    }
    for (const node of nodes) await node.isConsistent();
  },
);

it("MR-29 users that predate the bootstrap reach the other regions", async () => {
  const [eu, us] = [await Node.open(), await Node.bootstrapped(settingsOf(US))];
  for (const node of [eu, us]) await node.raise(7);
  await run(eu, 0, createUser(name, ["admin"]));
  await eu.run(encodeRegionOperation({ op: "settle", settings: settingsOf(EU) }));
  await eu.run(encodeRegionOperation({ op: "publish_schema" }));
  await us.pullFrom(eu);
  expect(await usersOf(us)).toMatchObject([{ name, roles: ["admin"] }]);
});

it("rejects a change of a user below level 7, or with a malformed field", async () => {
  const [eu] = await pair();
  await eu.raise(7);
  await run(eu, 0, createUser(name));
  const [text = ""] = eu.storage.regions.changes(EU, 0, MANY).texts;
  expect(parseChange(JSON.parse(text), 7).entities).toHaveLength(1);
  expect(() => parseChange(JSON.parse(text), 6)).toThrow("wrong key");
  const malformed = text.replace('["admin",false]', '["admin","no"]');
  expect(() => parseChange(JSON.parse(malformed), 7)).toThrow("wrong user");
});
