import { afterAll, beforeAll, expect, it } from "vitest";
import { openSqlFixture } from "../../../../test/support/sql/sql-fixture.ts";
import { byteBudget } from "../../../base/index.ts";
import { planMemory } from "../../../base/memory-plan.ts";
import { createSharedBudgets, openBudgets } from "../memory-budgets.ts";
import { ResourceGuard } from "./resource-guard.ts";

const MIB = 1024 * 1024;
const state = { nowMs: 0, isUnderPressure: false, fileBytes: 0, writtenBytes: 0 };
const guard = new ResourceGuard({
  // Each reading takes a millisecond.
  clock: { monotonicMs: () => state.nowMs++, wallMs: () => 0 },
  tempFileBytesMax: MIB,
  temporaryFileBytes: () => state.fileBytes,
  threadWrittenBytes: () => state.writtenBytes,
  isUnderPressure: () => state.isUnderPressure,
});
let sql: Awaited<ReturnType<typeof openSqlFixture>>;

beforeAll(async () => {
  const { connections } = openBudgets(createSharedBudgets(undefined, planMemory(512 * MIB)), 1);
  const memory = { queryBytesMax: 4 * MIB, total: byteBudget(Infinity) };
  sql = await openSqlFixture([], memory, undefined, { connections, guard });
});
afterAll(() => sql.close());

const failure = (code: string, setting: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(setting) });

function doubled(seed: string, step: string): string {
  const steps = Array.from(
    { length: 24 },
    (_, at) => `s${at + 1}(s) AS MATERIALIZED (SELECT ${step} FROM s${at})`,
  );
  return `WITH s0(s) AS (SELECT ${seed}), ${steps.join()} SELECT length(s) FROM s24`;
}

it.each([
  ["'x'::text", "s || s"],
  ["'x'::bytea", "s || s"],
  ["'x'::text", "concat(s, s)"],
  ["'x'::text", "concat_ws(s, 'a', 'b', 'c')"],
])("counts a value that doubles outside a recursion: %s, %s", (seed, step) => {
  expect(() => sql.run(doubled(seed, step))).toThrow(failure("53200", "QUERY_MEMORY_BYTES"));
});

it("returns the same concatenations as a node without a budget", async () => {
  const plain = await openSqlFixture();
  const text = `SELECT 'a' || g || NULL, 'é' || g || 1.5 || true, '\\x00ff'::bytea || '\\x80'::bytea,
    concat(g, NULL, 9007199254740993, 0.1::float8), concat_ws('-', g, NULL, 'b'), concat_ws(NULL, g)
    FROM generate_series(1, 2) g`;
  expect(sql.run(text)).toEqual(plain.run(text));
  await plain.close();
});

const LONG = "SELECT count(*) FROM generate_series(1, 2000)";

it("ends only the statement that enlarges the temporary files beyond their limit", () => {
  state.fileBytes = 2 * MIB;
  expect(sql.run(LONG)).toEqual([["2000"]]);
  state.writtenBytes += MIB;
  expect(() => sql.run(LONG)).toThrow(failure("53400", "NORNICDB_QUERY_TEMP_FILE_BYTES"));
  state.fileBytes = 0;
});

it("ends a long statement under memory pressure, but not a short one", () => {
  state.isUnderPressure = true;
  expect(sql.run("SELECT count(*) FROM generate_series(1, 50)")).toEqual([["50"]]);
  expect(() => sql.run(LONG)).toThrow(failure("53200", "NORNICDB_MEMORY_BYTES"));
  state.isUnderPressure = false;
});
