import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Entries } from "../../../test/contract/entries.ts";
import { seededRandom } from "../../../test/support/index.ts";
import { scaled } from "../../../test/support/lane-sampling.ts";
import {
  naiveViolations,
  randomDefinition,
  randomWrite,
  readEntities,
} from "../../../test/support/schema-model.ts";
import { NO_POSITION } from "../../base/index.ts";
import {
  createMemoryStorage,
  type Operation,
  openSqliteStorage,
  type SchemaDefinition,
} from "../index.ts";

/** The graph after these commands, in a store without constraints. */
async function unconstrained(commands: readonly (readonly Operation[])[]) {
  const [storage, log] = [createMemoryStorage(), new Entries()];
  const results = await storage.applyBatch([
    log.level(5),
    ...commands.map((one) => log.command(one)),
  ]);
  const entities = await readEntities({
    getNode: (id) => storage.getNode(id, NO_POSITION),
    getEdge: (id) => storage.getEdge(id, NO_POSITION),
  });
  return { isApplied: results.at(-1)?.ok === true, entities };
}

test.each(scaled([1], [1, 2, 3]))(
  "ST-65 both stores reject exactly the commands that violate a constraint, seed %i",
  async (seed) => {
    const random = seededRandom(Number(process.env.SIM_SEED ?? seed));
    const folder = mkdtempSync(join(tmpdir(), "constraints-"));
    const open = () => openSqliteStorage({ path: join(folder, "graph.db"), threads: "single" });
    let sqlite = await open();
    onTestFinished(async () => {
      await sqlite.close();
      rmSync(folder, { recursive: true });
    });
    const [memory, log] = [createMemoryStorage(), new Entries()];
    const level = log.level(5);
    for (const storage of [sqlite, memory]) await storage.applyBatch([level]);
    const accepted: Operation[][] = [];
    let definitions = new Map<string, SchemaDefinition>();
    const kinds = new Set<string>();
    for (let step = 0; step < 300; step += 1) {
      const next = new Map(definitions);
      const schema: Operation[] = [];
      if (random.chance(1, 3)) {
        const name = random.pick(["x", "y", "z"]);
        if (next.has(name)) schema.push({ op: "drop_schema", name });
        next.set(name, randomDefinition(random, name));
        schema.push({ op: "create_schema", ...(next.get(name) as SchemaDefinition) });
      }
      const data = Array.from({ length: random.below(3) }, () => randomWrite(random));
      const writes: Operation[] = [{ op: "note", text: "" }, ...data];
      const { isApplied, entities } = await unconstrained([...accepted, writes]);
      if (!isApplied) continue;
      const violations = naiveViolations(entities, next.values());
      const entry = log.command([...schema, ...writes]);
      const results = await sqlite.applyBatch([entry]);
      expect(results, `step ${step}`).toEqual(await memory.applyBatch([entry]));
      expect(results, `step ${step}: ${violations}`).toMatchObject([
        violations.length === 0 ? { ok: true } : { code: "CONSTRAINT_VIOLATED" },
      ]);
      for (const line of violations) kinds.add(`${line[0]} ${line.split(" ")[1]}`);
      if (violations.length === 0) {
        accepted.push(writes);
        definitions = next;
      }
      if (random.chance(1, 40)) {
        await sqlite.close();
        sqlite = await open();
      }
    }
    expect(await sqlite.digest()).toEqual(memory.digest());
    expect([...kinds]).toEqual(
      expect.arrayContaining(["e unique_violation", "e not_null_violation", "e type_violation"]),
    );
  },
  120_000,
);

test("ST-60 level 4 rejects the definitions of level 5 with its own messages", async () => {
  const [storage, log] = [createMemoryStorage(), new Entries()];
  const on = { op: "create_schema", name: "x", label: "L", properties: ["p"] } as const;
  const results = await storage.applyBatch([
    log.level(4),
    log.command([{ ...on, type: "index", entity: "relationship" }]),
    log.command([{ ...on, type: "index", indexType: "text" }]),
    log.command([{ ...on, type: "property_type" }]),
  ]);
  expect(results).toMatchObject([
    { message: "ops[0].entity is not a field of create_schema" },
    { message: "ops[0].indexType is not a field of create_schema" },
    { message: "ops[0].type must be one of index, unique, exists, key" },
  ]);
});
