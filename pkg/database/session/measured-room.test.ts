import { describe, expect, it, onTestFinished } from "vitest";
import { openQueryFixture } from "../../../test/support/query-fixture.ts";
import { openAuthenticated } from "../../../test/support/sql/bare-connection.ts";
import { openSqlFixture } from "../../../test/support/sql/sql-fixture.ts";
import { byteBudget } from "../../base/index.ts";
import { planMemory } from "../../base/memory-plan.ts";
import { processMemoryPlan, setProcessMemoryPlan } from "../../runtime/node/process-memory.ts";
import { timesRaised } from "../../runtime/node/thread-signals.ts";

const MIB = 1024 * 1024;
/** It never refuses or measures, so a statement starts no collection while it runs. */
const UNLIMITED = byteBudget(Infinity);
const TEXT = "x".repeat(100_000);

/** Sets the budget of the process, and returns a count of the collections that were started since. */
function watchCollections(budgetBytes: number): () => number {
  const previous = processMemoryPlan();
  setProcessMemoryPlan({ ...planMemory(512 * MIB), budgetBytes });
  onTestFinished(() => setProcessMemoryPlan(previous as never));
  const before = timesRaised("collect");
  return () => timesRaised("collect") - before;
}

// The store collects too, while it applies the command, so the tests count before the commit.
describe.each([
  ["collects garbage for 5 MB in a process without room", 50, MIB, 1],
  ["does not collect for 5 MB in a process with room", 50, Infinity, 0],
  ["does not collect for 1 MB", 10, MIB, 0],
])("building a command %s", (_case, rows, budgetBytes, expected) => {
  const insert = `INSERT INTO t SELECT g, '${TEXT}' FROM generate_series(1, ${rows}) AS g`;

  it.each([
    ["SQL in autocommit", insert],
    ["a SQL transaction", `BEGIN; ${insert}; COMMIT`],
  ])("%s", async (_kind, text) => {
    const memory = { queryBytesMax: Infinity, total: UNLIMITED, writeSets: UNLIMITED };
    const sql = await openSqlFixture([], memory);
    onTestFinished(() => sql.close());
    sql.run("CREATE TABLE t (id int PRIMARY KEY, v text)");
    const collections = watchCollections(budgetBytes);
    let beforeCommit: number | undefined;
    const peer = await openAuthenticated({
      ...sql,
      replicate: (command) => {
        beforeCommit ??= collections();
        return sql.replicate(command);
      },
    });
    onTestFinished(() => void peer.stream.destroy());
    await peer.send(text);
    expect(sql.show("SELECT count(*) FROM t")).toBe(String(rows));
    expect(beforeCommit).toBe(expected);
  });

  it("Cypher", async () => {
    const graph = await openQueryFixture({ writeSets: UNLIMITED });
    onTestFinished(() => graph.close());
    const collections = watchCollections(budgetBytes);
    let beforeCommit: number | undefined;
    graph.refuseIf(() => {
      beforeCommit ??= collections();
      return false;
    });
    await graph.rows(`UNWIND range(1, ${rows}) AS n CREATE ({text: '${TEXT}' + toString(n)})`);
    expect(await graph.rows("MATCH (n) RETURN count(n)")).toEqual([[rows]]);
    expect(beforeCommit).toBe(expected);
  });
});
