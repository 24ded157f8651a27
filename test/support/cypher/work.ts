/** Compares the cost of statements by `Execution.work`, which does not depend on the machine. */

import { CypherEngine, type RuleName, WriteSet } from "../../../pkg/database/cypher/index.ts";
import type { Value } from "../../../pkg/storage/values/index.ts";
import { Session } from "./session.ts";
import { canonical } from "./tck-values.ts";
import { type CacheSettings, TestGraph } from "./test-graph.ts";

export type Parameters = Readonly<Record<string, Value>>;

export interface Measured {
  /** The rows as strings, with `|` between columns. */
  readonly rows: readonly string[];
  readonly work: number;
}

/** The page size and thresholds of a server. */
export const SERVER_CACHE: CacheSettings = { bytes: 2 ** 28, tuning: {} };

/** Indexes and constraints, as type, label and properties. */
const SCHEMA = [
  ["unique", "P", ["id"]],
  ["unique", "K", ["a", "b"]],
  ["index", "P", ["ts"]],
  ["index", "P", ["name"]],
  ["index", "P", ["tenant", "no"]],
  ["index", "H", ["id"]],
] as const;

const DATA = [
  `UNWIND range(0, $size - 1) AS i
   CREATE (:P {id: i, ts: i, u: i, tenant: 1, no: i, status: 'on', name: 'name' + i})`,
  `MATCH (a:P) UNWIND [7, 131, 1009] AS m MATCH (b:P {id: (a.id * m + m * m) % $size})
   CREATE (a)-[:KNOWS]->(b)`,
  "UNWIND range(0, 49) AS i CREATE (:H {id: i})",
  "MATCH (h:H {id: 0}), (p:P) CREATE (h)-[:HAS]->(p)",
  "MATCH (h:H {id: 1}), (p:P) WHERE p.id < 5 CREATE (h)-[:HAS]->(p)",
  "UNWIND range(0, 35) AS i CREATE (:G {id: i})",
  `MATCH (a:G), (b:G) WHERE b.id = a.id + 6 OR (b.id = a.id + 1 AND b.id % 6 > 0)
   CREATE (a)-[:ROAD {open: b.id <> 35}]->(b)`,
];

/**
 * A graph of `size` nodes `P` with three `KNOWS` each; 50 nodes `H`, of which the first `HAS` every
 * `P` and the second five; and a 6 by 6 grid of `G` and `ROAD`, whose last corner is not `open`.
 */
export function sampleGraph(size: number, { hasSchema = true } = {}): Session {
  const session = new Session(new CypherEngine(), new TestGraph(SERVER_CACHE));
  for (const [at, [type, label, properties]] of (hasSchema ? SCHEMA : []).entries())
    session.graph.apply([{ op: "create_schema", name: `s${at}`, type, label, properties }]);
  for (const statement of DATA) session.run(statement, new Map([["size", size]]));
  return session;
}

/** The statements that create `sampleGraph`, given the parameter `size`. */
export const SAMPLE_STATEMENTS = [
  ...SCHEMA.map(([type, label, properties]) => {
    const list = properties.map((name) => `n.${name}`).join(", ");
    return type === "index"
      ? `CREATE INDEX FOR (n:${label}) ON (${list})`
      : `CREATE CONSTRAINT FOR (n:${label}) REQUIRE (${list}) IS UNIQUE`;
  }),
  "CALL db.awaitIndexes()",
  ...DATA,
];

/** A session on the same graph that does not apply some optimizer rules. */
export function withoutRules({ graph }: Session, ...disabledRules: readonly RuleName[]): Session {
  return new Session(new CypherEngine({ disabledRules }), graph);
}

/**
 * Runs a statement and discards its writes.
 * @param writeSet - that of a transaction, which keeps them. The work includes its rebase.
 */
export function measure(
  session: Session,
  text: string,
  parameters: Parameters = {},
  writeSet = new WriteSet(session.graph.source, { tracking: false }),
): Measured {
  const before = writeSet.work;
  writeSet.rebase(session.graph.source);
  const rebase = writeSet.work - before;
  const context = session.context(new Map(Object.entries(parameters)), writeSet);
  const execution = session.engine.prepare(text).start(context);
  const rows: string[] = [];
  for (let step = execution.advance(); step !== "end"; step = execution.advance()) {
    if (step === "row") rows.push(execution.row.map((value) => canonical(value)).join(" | "));
    if (step !== "commit") continue;
    session.graph.commit(writeSet);
    writeSet.reset(session.graph.source);
  }
  return { rows, work: rebase + execution.work };
}
