import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import neo4j from "neo4j-driver";
import pg from "pg";
import { postgresProgram } from "../../harness/peers/postgres-process.ts";
import { HttpLoad } from "./http-load.ts";

export const CLIENTS = 16;
export const KEYS = 20_000;
const VALUE = "v".repeat(256);

/** Runs a number of statements, which is a multiple of `CLIENTS`, on `CLIENTS` connections. */
export type Workload = (statements: number) => Promise<void>;

const randomKey = (): number => 1 + Math.floor(Math.random() * KEYS);

async function inParallel(
  statements: number,
  run: (client: number) => Promise<unknown>,
): Promise<void> {
  const loop = async (client: number): Promise<void> => {
    for (let done = 0; done < statements / CLIENTS; done += 1) await run(client);
  };
  await Promise.all(Array.from({ length: CLIENTS }, (_, client) => loop(client)));
}

export async function loadTable(port: number): Promise<void> {
  const client = new pg.Client({ host: "127.0.0.1", port, user: "postgres" });
  await client.connect();
  await client.query("CREATE TABLE kv (k text PRIMARY KEY, v text)");
  await client.query(
    `INSERT INTO kv SELECT i::text, '${VALUE}' FROM generate_series(1, ${KEYS}) i`,
  );
  await client.end();
}

/** Every upsert changes its row, because released versions log nothing for an unchanged one. */
const SCRIPTS = {
  reads: "SELECT v FROM kv WHERE k = :k;",
  upserts:
    "\\set n random(1, 1000000000)\nINSERT INTO kv VALUES (:k, :v || :n) ON CONFLICT (k) DO UPDATE SET v = excluded.v;",
  blocks:
    "\\set n random(1, 1000000000)\nBEGIN;\nSELECT v FROM kv WHERE k = :k;\nUPDATE kv SET v = :v || :n WHERE k = :k;\nCOMMIT;",
} as const;

/** @param protocol - `extended` parses each statement, as most drivers do by default */
export function sqlWorkload(
  directory: string,
  port: number,
  kind: keyof typeof SCRIPTS,
  protocol: "extended" | "prepared",
): Workload {
  const script = path.join(directory, `${kind}.sql`);
  writeFileSync(script, `\\set k random(1, ${KEYS})\n${SCRIPTS[kind]}\n`);
  const server = ["-h", "127.0.0.1", "-p", String(port), "-U", "postgres"];
  const load = ["-n", "-M", protocol, "-f", script, "-D", `v=${VALUE}`, "-c", String(CLIENTS)];
  return async (statements) => {
    const count = ["-t", String(statements / CLIENTS)];
    await promisify(execFile)(postgresProgram("pgbench"), [
      ...server,
      ...load,
      ...count,
      "postgres",
    ]);
  };
}

export async function loadGraph(url: string): Promise<void> {
  const driver = neo4j.driver(url);
  await driver.executeQuery("CREATE INDEX FOR (n:Item) ON (n.k)");
  const create = "UNWIND range($from, $from + 999) AS k CREATE (:Item {k: k, v: $v})";
  for (let from = 1; from <= KEYS; from += 1_000)
    await driver.executeQuery(create, { from: neo4j.int(from), v: VALUE });
  await driver.close();
}

const CYPHER = {
  reads: "MATCH (n:Item {k: $k}) RETURN n.v",
  writes: "MATCH (n:Item {k: $k}) SET n.v = $v",
  creates: "CREATE (:Event {k: $k, v: $v})",
} as const;

export function boltWorkload(url: string, kind: keyof typeof CYPHER): Workload {
  return async (statements) => {
    const driver = neo4j.driver(url);
    const sessions = Array.from({ length: CLIENTS }, () => driver.session());
    await inParallel(statements, async (client) => {
      const v = kind === "writes" ? `${VALUE}${Math.random()}` : null;
      await sessions[client]?.run(CYPHER[kind], { k: neo4j.int(randomKey()), v });
    });
    await Promise.all(sessions.map((session) => session.close()));
    await driver.close();
  };
}

/** Each statement is a managed transaction: BEGIN with the driver's bookmarks, RUN and COMMIT. */
export function executeQueryWorkload(
  leaderUrl: () => Promise<string>,
  kind: keyof typeof CYPHER,
): Workload {
  return async (statements) => {
    const driver = neo4j.driver(await leaderUrl());
    await inParallel(statements, () => {
      const v = kind === "reads" ? null : `${VALUE}${Math.random()}`;
      return driver.executeQuery(CYPHER[kind], { k: neo4j.int(randomKey()), v });
    });
    await driver.close();
  };
}

/** @param leaderUrl - asked before each run, because a busy machine can cause an election */
export function httpWorkload(leaderUrl: () => Promise<string>): Workload {
  return async (statements) => {
    const url = await leaderUrl();
    const loads = await Promise.all(Array.from({ length: CLIENTS }, () => HttpLoad.open(url)));
    await inParallel(statements, async (client) => {
      const body = `{"properties":{"value":"${VALUE}","number":${Math.random()}}}`;
      await loads[client]?.send("PUT", `/nodes/key${randomKey()}`, body);
    });
    for (const load of loads) load.close();
  };
}
