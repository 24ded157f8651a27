/**
 * The isolation anomalies that Martin Kleppmann's Hermitage project catalogs, for each level and
 * language. Each script starts with the items 1 and 2, whose values are 10 and 20. The SQL outcomes
 * are checked against PostgreSQL too.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Driver } from "neo4j-driver";
import type pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import {
  connectBolt,
  connectSql,
  QUERY_LISTENERS,
  queryPortsOf,
  runCypher,
} from "../../harness/query-clients.ts";
import {
  boltClient,
  formatRows,
  interleave,
  type Statement,
  type Step,
  sqlClient,
} from "../../support/hermitage.ts";

const match = (where: string) => `MATCH (x:Item) WHERE ${where}`;
const select = (where: string): Statement => ({
  sql: `SELECT x.value FROM item x WHERE ${where} ORDER BY x.id`,
  cypher: `${match(where)} RETURN x.value ORDER BY x.id`,
});
const update = (where: string, value: string | number): Statement => ({
  sql: `UPDATE item x SET value = ${value} WHERE ${where}`,
  cypher: `${match(where)} SET x.value = ${value}`,
});
const remove = (where: string): Statement => ({
  sql: `DELETE FROM item x WHERE ${where}`,
  cypher: `${match(where)} DELETE x`,
});
const insert = (id: number, value: number): Statement => ({
  sql: `INSERT INTO item VALUES (${id}, ${value})`,
  cypher: `CREATE (:Item {id: ${id}, value: ${value}})`,
});
const get = (id: number) => select(`x.id = ${id}`);
const set = (id: number, value: string | number) => update(`x.id = ${id}`, value);
const ALL = select("true");
const MULTIPLES_OF_3 = select("x.value % 3 = 0");

/** Each transaction's reads and end, separated by semicolons, then `=>` and the final values. */
type Outcome = string;

interface Anomaly {
  readonly name: string;
  readonly steps: readonly Step[];
  readonly readCommitted: Outcome;
  /** Default: as under READ COMMITTED. */
  readonly repeatableRead?: Outcome;
  /** Default: as under REPEATABLE READ. */
  readonly serializable?: Outcome;
  /** Default: as under READ COMMITTED. */
  readonly cypher?: Outcome;
  /**
   * A serial outcome that serializable Cypher may have instead of an abort: the server replays a
   * transaction that has returned no records.
   */
  readonly replayed?: Outcome;
  /**
   * A serial outcome that results if the server re-executes the waiting statement after the other's
   * commit. It is accepted under READ COMMITTED and in Cypher, but not from PostgreSQL.
   */
  readonly reexecuted?: Outcome;
}

// biome-ignore format: several steps per line
const ANOMALIES: readonly Anomaly[] = [
  {
    name: "G0, write cycle",
    steps: [[1, set(1, 11)], [2, set(1, 12)], [1, set(2, 21)], [1, "commit"],
      [2, set(2, 22)], [2, "commit"]],
    readCommitted: "commit; commit => [12 22]",
    repeatableRead: "commit; aborted => [11 21]",
    reexecuted: "commit; commit => [12 22]",
  },
  {
    name: "G1a, aborted read",
    steps: [[1, set(1, 101)], [2, ALL], [1, "rollback"], [2, ALL], [2, "commit"]],
    readCommitted: "rollback; [10 20] [10 20] commit => [10 20]",
  },
  {
    name: "G1b, intermediate read",
    steps: [[1, set(1, 101)], [2, ALL], [1, set(1, 11)], [1, "commit"], [2, ALL], [2, "commit"]],
    readCommitted: "commit; [10 20] [11 20] commit => [11 20]",
    repeatableRead: "commit; [10 20] [10 20] commit => [11 20]",
  },
  {
    name: "G1c, circular information flow",
    steps: [[1, set(1, 11)], [2, set(2, 22)], [1, get(2)], [2, get(1)], [1, "commit"], [2, "commit"]],
    readCommitted: "[20] commit; [10] commit => [11 22]",
    serializable: "[20] commit; aborted => [11 20]",
  },
  {
    name: "OTV, observed transaction vanishes",
    steps: [[1, set(1, 11)], [1, set(2, 19)], [2, set(1, 12)], [1, "commit"], [3, get(1)],
      [2, set(2, 18)], [3, get(2)], [2, "commit"], [3, get(2)], [3, get(1)], [3, "commit"]],
    readCommitted: "commit; commit; [11] [19] [18] [12] commit => [12 18]",
    repeatableRead: "commit; aborted; [11] [19] [19] [11] commit => [11 19]",
    replayed: "commit; commit; [11] [19] [19] [11] commit => [12 18]",
  },
  {
    name: "PMP, predicate-many-preceders",
    steps: [[1, select("x.value = 30")], [2, insert(3, 30)], [2, "commit"],
      [1, MULTIPLES_OF_3], [1, "commit"]],
    readCommitted: "[] [30] commit; commit => [10 20 30]",
    repeatableRead: "[] [] commit; commit => [10 20 30]",
  },
  {
    name: "PMP with a write predicate",
    steps: [[1, update("true", "x.value + 10")], [2, remove("x.value = 20")], [1, "commit"],
      [2, select("x.value = 20")], [2, "commit"]],
    readCommitted: "commit; [20] commit => [20 30]",
    repeatableRead: "commit; aborted => [20 30]",
    reexecuted: "commit; [] commit => [30]",
  },
  {
    name: "P4, lost update",
    steps: [[1, get(1)], [2, get(1)], [1, set(1, 11)], [2, set(1, 12)], [1, "commit"], [2, "commit"]],
    readCommitted: "[10] commit; [10] commit => [12 20]",
    repeatableRead: "[10] commit; aborted => [11 20]",
    cypher: "[10] commit; aborted => [11 20]",
  },
  {
    name: "G-single, read skew",
    steps: [[1, get(1)], [2, ALL], [2, set(1, 12)], [2, set(2, 18)], [2, "commit"],
      [1, get(2)], [1, "commit"]],
    readCommitted: "[10] [18] commit; [10 20] commit => [12 18]",
    repeatableRead: "[10] [20] commit; [10 20] commit => [12 18]",
  },
  {
    name: "G-single with a predicate",
    steps: [[1, select("x.value % 5 = 0")], [2, update("x.value = 10", 12)], [2, "commit"],
      [1, MULTIPLES_OF_3], [1, "commit"]],
    readCommitted: "[10 20] [12] commit; commit => [12 20]",
    repeatableRead: "[10 20] [] commit; commit => [12 20]",
  },
  {
    name: "G-single with a write predicate",
    steps: [[1, get(1)], [2, ALL], [2, set(1, 12)], [2, set(2, 18)], [2, "commit"],
      [1, remove("x.value = 20")], [1, "commit"]],
    readCommitted: "[10] commit; [10 20] commit => [12 18]",
    repeatableRead: "aborted; [10 20] commit => [12 18]",
  },
  {
    name: "G2-item, write skew",
    steps: [[1, select("(x.id = 1 OR x.id = 2)")], [2, select("(x.id = 1 OR x.id = 2)")],
      [1, set(1, 11)], [2, set(2, 21)], [1, "commit"], [2, "commit"]],
    readCommitted: "[10 20] commit; [10 20] commit => [11 21]",
    serializable: "[10 20] commit; aborted => [11 20]",
  },
  {
    name: "G2, write skew on a predicate",
    steps: [[1, MULTIPLES_OF_3], [2, MULTIPLES_OF_3], [1, insert(3, 30)], [2, insert(4, 42)],
      [1, "commit"], [2, "commit"]],
    readCommitted: "[] commit; [] commit => [10 20 30 42]",
    serializable: "[] commit; aborted => [10 20 30]",
  },
  {
    name: "G2, a read-only transaction and two anti-dependencies",
    steps: [[1, ALL], [2, set(2, "x.value + 5")], [2, "commit"], [3, ALL], [3, "commit"],
      [1, set(1, 0)], [1, "commit"]],
    readCommitted: "[10 20] commit; commit; [10 25] commit => [0 25]",
    serializable: "aborted; commit; [10 25] commit => [10 25]",
  },
  {
    name: "no anomaly, disjoint keys",
    steps: [[1, get(1)], [2, get(2)], [1, set(1, 11)], [2, set(2, 21)], [1, "commit"], [2, "commit"]],
    readCommitted: "[10] commit; [20] commit => [11 21]",
  },
];

const LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"] as const;
type Level = (typeof LEVELS)[number];

function outcomeAt(level: Level, anomaly: Anomaly): Outcome {
  const { readCommitted, repeatableRead = readCommitted, serializable = repeatableRead } = anomaly;
  return [readCommitted, repeatableRead, serializable][LEVELS.indexOf(level)] as Outcome;
}

/** An observer, and one connection for each transaction. */
type Connections = readonly [pg.Client, ...pg.Client[]];

async function connectAll(port: number): Promise<Connections> {
  const connect = () => connectSql({ sql: port, bolt: 0 });
  const connections = await Promise.all([connect(), connect(), connect(), connect()]);
  await connections[0].query("CREATE TABLE item (id int PRIMARY KEY, value int)");
  return connections;
}

async function countWaiting([observer]: Connections): Promise<number> {
  const text = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
  return (await observer.query(text)).rows.length;
}

async function runSql(connections: Connections, level: Level, { steps }: Anomaly) {
  const [observer] = connections;
  await observer.query("DELETE FROM item; INSERT INTO item VALUES (1, 10), (2, 20)");
  const histories = await interleave(
    steps,
    (transaction) => sqlClient(connections[transaction] as pg.Client, level),
    () => countWaiting(connections),
  );
  const { rows } = await observer.query({ text: ALL.sql, rowMode: "array" });
  return `${histories.join("; ")} => ${formatRows(rows)}`;
}

describe("PostgreSQL", requires("postgres"), () => {
  let server: PostgresProcess;
  let connections: Connections;

  beforeAll(async () => {
    server = await PostgresProcess.start();
    connections = await connectAll(server.port);
  });
  afterAll(() => server?.stop());

  describe.each(LEVELS)("%s", (level) => {
    it.each(ANOMALIES)("$name", async (anomaly) => {
      expect(await runSql(connections, level, anomaly)).toBe(outcomeAt(level, anomaly));
    });
  });
});

describe("a node", () => {
  const dataDir = mkdtempSync(path.join(tmpdir(), "hermitage-"));
  let server: Nornicd;
  let connections: Connections;
  let driver: Driver;

  beforeAll(async () => {
    server = await startNornicd({ dataDir, environment: QUERY_LISTENERS });
    connections = await connectAll(queryPortsOf(server).sql);
    driver = connectBolt(queryPortsOf(server));
    await runCypher(driver, "CREATE CONSTRAINT FOR (x:Item) REQUIRE x.id IS UNIQUE");
  });
  afterAll(async () => {
    await driver?.close();
    await server?.kill("SIGKILL");
    rmSync(dataDir, { recursive: true, force: true });
  });

  describe.each(LEVELS)("SQL, %s", (level) => {
    it.each(ANOMALIES)("$name", async (anomaly) => {
      const serial = level === "READ COMMITTED" ? anomaly.reexecuted : undefined;
      expect([outcomeAt(level, anomaly), serial]).toContain(
        await runSql(connections, level, anomaly),
      );
    });
  });

  describe.each([
    ["default", {}],
    ["serializable", { serializable: true }],
  ])("Cypher, %s", (level, metadata) => {
    it.each(ANOMALIES)("$name", async (anomaly) => {
      await runCypher(driver, remove("true").cypher);
      await runCypher(driver, `${insert(1, 10).cypher} ${insert(2, 20).cypher}`);
      const histories = await interleave(
        anomaly.steps,
        () => boltClient(driver, metadata),
        () => countWaiting(connections),
      );
      const outcome = `${histories.join("; ")} => ${formatRows(await runCypher(driver, ALL.cypher))}`;
      const expected =
        level === "default"
          ? (anomaly.cypher ?? anomaly.readCommitted)
          : outcomeAt("SERIALIZABLE", anomaly);
      const replayed = level === "serializable" ? anomaly.replayed : undefined;
      expect([expected, replayed, anomaly.reexecuted]).toContain(outcome);
    });
  });
});
