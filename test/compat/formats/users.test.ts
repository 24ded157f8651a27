import { expect, it } from "vitest";
import { createVerifier } from "../../../pkg/admin/auth/scram.ts";
import {
  createMemoryStorage,
  openRegionStorage,
  openSqliteStorage,
} from "../../../pkg/api/storage.ts";
import type { RegionId } from "../../../pkg/base/index.ts";
import type { ApplyResult } from "../../../pkg/replication/ports/index.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { encodeRegionOperation } from "../../../pkg/storage/crdt/codec/region-commands.ts";
import { encodeUserCommand, type UserOperation } from "../../../pkg/storage/index.ts";
import { encodeRows } from "../../../pkg/storage/tables/row-command.ts";
import { withUserGuards } from "../../../pkg/storage/users/user-guards.ts";
import { createUser } from "../../support/user-operations.ts";
import { type Cases, expectFixture } from "./fixture.ts";
import { openStateLog, readStored } from "./state-log.ts";

const COMMANDS: Readonly<Record<string, readonly UserOperation[]>> = {
  create: [createUser("ann", ["backup", "read"]), createUser("bøb"), createUser("cat")],
  skip: [
    { ...createUser("ann"), onConflict: "skip" },
    { op: "drop", name: "x", ifExists: true },
  ],
  replace: [{ ...createUser("bøb", ["admin"]), onConflict: "replace", changeRequired: true }],
  alter: [{ op: "alter", name: "cat", roles: ["monitor"], suspended: true, generation: "g2" }],
  "own password": [
    {
      op: "alter",
      name: "ann",
      verifier: "v2",
      changeRequired: false,
      ifVerifier: "verifier of ann",
    },
  ],
  roles: [
    { op: "grant", name: "ann", roles: ["write"] },
    { op: "revoke", name: "ann", roles: ["read"] },
  ],
  rename: [{ op: "rename", name: "cat", to: "dan", generation: "g3" }],
  drop: [{ op: "drop", name: "bøb" }],
  exists: [createUser("eve"), createUser("ann")],
  "rename to existing": [{ op: "rename", name: "dan", to: "ann", generation: "g4" }],
  missing: [{ op: "drop", name: "eve" }],
  "stale password": [{ op: "alter", name: "ann", verifier: "v3", ifVerifier: "verifier of ann" }],
  "unknown role": [{ op: "grant", name: "ann", roles: ["owner" as never] }],
  "unknown operation": [{ op: "toString" as never, name: "ann" }],
  "unknown field": [{ op: "drop", name: "ann", cascade: true } as UserOperation],
  "unpaired surrogate": [createUser("\ud800")],
};

const outcomeOf = (result: ApplyResult): string =>
  result.ok ? JSON.stringify(result.value) : `${result.code} ${result.message}`;

async function applyAll(
  log: Pick<Awaited<ReturnType<typeof openStateLog>>, "apply" | "raiseLevel">,
) {
  await log.raiseLevel(6);
  const cases: Cases = { "level 6": outcomeOf(await log.apply(encodeUserCommand([]))) };
  await log.raiseLevel(7);
  for (const [name, operations] of Object.entries(COMMANDS)) {
    const command = encodeUserCommand(operations);
    cases[name] =
      `${command.type} ${Buffer.from(command.data)} ${outcomeOf(await log.apply(command))}`;
  }
  return cases;
}

const STORED = {
  user: "SELECT * FROM rows__users ORDER BY key",
  state: "SELECT value FROM meta WHERE key = 'state'",
};

it("ST-83 user commands, their outcomes and records keep their bytes at format level 7", async () => {
  const store = await openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
  const memory = await openStateLog(async () => createMemoryStorage());
  const cases = await applyAll(store);
  expect(await applyAll(memory)).toEqual(cases);
  expect(memory.machine.digest()).toEqual(await store.machine.recomputeDigest());
  const byRows = await store.apply(encodeRows({ rows: [], drop: ["_users"] }));
  await store.machine.close();
  const stored = readStored(store.path, STORED);
  expectFixture("users", { ...cases, "row command": outcomeOf(byRows), ...stored });
});

it("users keep their bytes in the changes and the state of a region", async () => {
  const region = await openStateLog((path) => openRegionStorage({ path }));
  const [self, other] = ["eu", "us"] as [RegionId, RegionId];
  const settings = { self, others: [other], strategy: "manual", driftMsMax: 1_000 } as const;
  await region.apply(encodeRegionOperation({ op: "settle", settings }));
  const cases = await applyAll(region);
  const { texts } = region.machine.regions.changes(self, 0, { countMax: 100, charsMax: 1e6 });
  for (const [at, text] of texts.entries()) cases[`change ${at + 1}`] = text;
  await region.machine.close();
  const stored = readStored(region.path, { ...STORED, entity: "SELECT * FROM region_things" });
  expectFixture("region-users", { ...cases, ...stored });
});

it("the guards of a user command keep their bytes, and take effect from format level 8", async () => {
  const store = await openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
  const { type, data } = encodeUserCommand([{ ...createUser("ann"), onConflict: "replace" }]);
  const guarded = (version: number) => withUserGuards(Buffer.from(data), () => version) as Buffer;
  const commands = { current: guarded(100), stale: guarded(1), malformed: guarded(0.5) };
  const cases: Cases = {};
  for (const level of [7, 8]) {
    await store.raiseLevel(level);
    for (const [name, bytes] of Object.entries(commands))
      cases[`level ${level} ${name}`] =
        `${bytes} ${outcomeOf(await store.apply({ type, data: bytes }))}`;
  }
  expectFixture("user-guards", cases);
});

it("the record of the first drop keeps its bytes at format level 8", async () => {
  const store = await openStateLog((path) => openSqliteStorage({ path, threads: "single" }));
  await store.raiseLevel(8);
  await store.apply(encodeUserCommand([createUser("ann"), createUser("bob")]));
  const cases: Cases = {};
  for (const name of ["ann", "bob"])
    cases[`drop ${name}`] = outcomeOf(await store.apply(encodeUserCommand([{ op: "drop", name }])));
  await store.machine.close();
  expectFixture("dropped-users", { ...cases, ...readStored(store.path, STORED) });
});

it("a verifier with the keys of the raw password keeps its bytes", async () => {
  const verifier = await createVerifier("cats😀and❤️dogs", seededRandom("salt"));
  // Below level 8, only the first pair of keys was stored.
  const earlier = verifier.slice(0, verifier.lastIndexOf("$"));
  expectFixture("raw-password", { "level 7": earlier, "level 8": verifier });
});
