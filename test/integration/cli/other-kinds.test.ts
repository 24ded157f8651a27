import { writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { bundleUrl } from "../../harness/nornicd.ts";
import { run } from "../../support/nornicctl.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

it("advises no setting of the graph on the node of a state machine", async () => {
  const { openStateMachine } = await import(bundleUrl("index"));
  const node = await openStateMachine(
    { initial: () => ({}), apply: () => null },
    { env: { NORNICDB_DATA_DIR: scratchDirectory(), NORNICDB_ADMIN_ADDR: "127.0.0.1:0" } },
  );
  onTestFinished(() => node.close());
  const file = path.join(scratchDirectory(), "dump.sql");
  writeFileSync(file, "SELECT 1;");
  for (const args of [
    ["cypher", "RETURN 1"],
    ["sql", "SELECT 1"],
    ["import", file],
    ["export", `${file}.jsonl`],
  ]) {
    const { err } = await run(args, { NORNICDB_ENDPOINT: node.replicator.adminUrl() });
    expect(err).toContain("through its application");
    expect(err).not.toContain("_ENABLED");
  }
});

it("advises a libSQL listener on a free port, and an admin listener if nothing responds", async () => {
  const { openSqlite } = await import(bundleUrl("sqlite"));
  const db = await openSqlite({
    env: { NORNICDB_DATA_DIR: scratchDirectory(), NORNICDB_ADMIN_ADDR: "127.0.0.1:0" },
  });
  onTestFinished(() => db.close());
  const env = { NORNICDB_ENDPOINT: db.replicator.adminUrl() };
  expect((await run(["sql", "SELECT 1"], env)).err).toContain("NORNICDB_HRANA_ADDR=127.0.0.1:0");
  await db.close();
  expect((await run(["status"], env)).err).toContain("NORNICDB_ADMIN_ADDR");
});
