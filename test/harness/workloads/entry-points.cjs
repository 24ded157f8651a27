// Tests of every entry point, for runners that give a test its own realm: Jest, and Vitest's VM pools.
const { mkdtempSync } = require("node:fs");

const directory = () => mkdtempSync("data-");

/** @param load - `require` or `import`, as the test file has it */
module.exports = (load) => {
  test("a graph takes and returns maps, dates and errors", async () => {
    const { openGraph } = await load("nornic-replication");
    const graph = await openGraph({ dataDir: directory() });
    await graph.put("ada", { labels: ["Person"], properties: { tags: ["a"], home: { floor: 2 } } });
    expect((await graph.get("ada")).properties).toEqual({ tags: ["a"], home: { floor: 2 } });
    const { records } = await graph.query(
      "MATCH (p) UNWIND range(1, 3000) AS i SET p.i = i RETURN $at.year AS year, $map AS map, $plain AS plain, p {.tags} AS p, count(*) AS n",
      { at: new Date(0), map: new Map([["a", 1]]), plain: { b: [{ c: 2 }] } },
    );
    expect(records).toEqual([
      { year: 1970, map: { a: 1 }, plain: { b: [{ c: 2 }] }, p: { tags: ["a"] }, n: 3000 },
    ]);
    await expect(graph.query("RETURN 1 / 0")).rejects.toThrow(/by zero/);
    await graph.close();
  });

  test("a replicator locks its directory", async () => {
    const { openReplicator } = await load("nornic-replication");
    const { encodeOperations } = await load("nornic-replication/storage");
    const dataDir = directory();
    const { replicator, storage, close } = await openReplicator({ dataDir });
    await replicator.apply(encodeOperations([{ op: "put_node", id: "a", properties: { n: 1 } }]));
    expect((await storage.getNode("a", await replicator.read())).properties).toEqual({ n: 1 });
    await expect(openReplicator({ dataDir })).rejects.toMatchObject({ code: "ELOCKED" });
    await close();
  });

  test("a state machine validates, rejects and restarts from its snapshot", async () => {
    const { openStateMachine, reject, withChecks } = await load("nornic-replication");
    const machine = withChecks({
      initial: () => ({ seen: new Map() }),
      validate: ({ key }) => (key === "" ? new Error("the key is empty") : undefined),
      apply(state, { key }) {
        if (state.seen.has(key)) reject("CONFLICT", "seen before");
        return state.seen.set(key, { at: new Date(0), tags: new Set([key]) }).size;
      },
    });
    const dataDir = directory();
    for (const size of [1, 2]) {
      const node = await openStateMachine(machine, { dataDir });
      expect((await node.apply({ key: `k${size}` })).result).toBe(size);
      await expect(node.apply({ key: "k1" })).rejects.toMatchObject({ code: "CONFLICT" });
      await expect(node.apply({ key: "" })).rejects.toThrow("the key is empty");
      await node.close();
    }
  });

  test("SQLite keeps blobs and reports its errors", async () => {
    const { openSqlite, SqliteError } = await load("nornic-replication/sqlite");
    const db = await openSqlite({
      dataDir: directory(),
      migrations: ["CREATE TABLE t (b UNIQUE)"],
    });
    const insert = () => db.execute("INSERT INTO t VALUES (:b)", { b: Uint8Array.of(1, 2) });
    await insert();
    await expect(insert()).rejects.toBeInstanceOf(SqliteError);
    await expect(db.query("SELECT * FROM missing")).rejects.toBeInstanceOf(SqliteError);
    expect(await db.query("SELECT hex(b) AS b FROM t")).toEqual([{ b: "0102" }]);
    await db.close();
  });

  test("the simulator replaces the test's clock", async () => {
    const { simulate, SimulationError } = await load("nornic-replication/testing");
    const run = (apply) =>
      simulate({
        machine: { initial: () => [], apply },
        command: () => ({ n: 1 }),
        seeds: 1,
        commands: 5,
      });
    const realDate = Date;
    const clocks = new Set();
    await run((state, command) => {
      clocks.add(Date === realDate ? "real" : "simulated");
      return state.push(command);
    });
    expect([...clocks]).toEqual(["simulated"]);
    await expect(run((state) => state.push(Date.now()))).rejects.toBeInstanceOf(SimulationError);
  });

  test("the contract suites load", async () => {
    expect(await load("nornic-replication/contract")).toHaveProperty("networkContract");
  });
};
