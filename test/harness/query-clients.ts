import neo4j, { type Driver } from "neo4j-driver";
import pg from "pg";

/** Settings that make a node serve Bolt and SQL on free ports. */
export const QUERY_LISTENERS = {
  NORNICDB_BOLT_ENABLED: "true",
  NORNICDB_BOLT_ADDR: "127.0.0.1:0",
  NORNICDB_SQL_ENABLED: "true",
  NORNICDB_SQL_ADDR: "127.0.0.1:0",
};

/** The loopback ports of one node. */
export interface QueryPorts {
  readonly bolt: number;
  readonly sql: number;
}

/** @param server - a process that was started with `QUERY_LISTENERS` */
export function queryPortsOf(server: { readonly listening: object }): QueryPorts {
  const { bolt, sql } = server.listening as Readonly<Record<"bolt" | "sql", string>>;
  return { bolt: Number(new URL(bolt).port), sql: Number(new URL(sql).port) };
}

/** Opens a connection that may write, on a follower too. */
export async function connectSql({ sql: port }: QueryPorts): Promise<pg.Client> {
  const client = new pg.Client({ host: "127.0.0.1", port, user: "postgres", ssl: false });
  // A lost connection also fails the queries on it.
  client.on("error", () => {});
  await client.connect();
  await client.query("SET default_transaction_read_only = off");
  return client;
}

/** A driver for one node, without routing. */
export function connectBolt({ bolt: port }: QueryPorts): Driver {
  return neo4j.driver(`bolt://127.0.0.1:${port}`, undefined, { disableLosslessIntegers: true });
}

/** Runs one statement in autocommit mode, without the driver's retries. */
export async function runCypher(
  driver: Driver,
  text: string,
  parameters: Readonly<Record<string, unknown>> = {},
): Promise<unknown[][]> {
  const session = driver.session();
  try {
    const { records } = await session.run(text, parameters);
    return records.map((record) => [...record.values()]);
  } finally {
    await session.close();
  }
}

/** Whether the error of either protocol promises that the transaction did not take effect. */
export function isRetryable(error: unknown): boolean {
  const code = String((error as { readonly code?: unknown }).code);
  return (
    code === "40001" ||
    code === "40P01" ||
    code === "Neo.ClientError.Cluster.NotALeader" ||
    code.startsWith("Neo.TransientError.")
  );
}
