import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import pg from "pg";
import { httpRequest } from "./http-request.ts";
import { RaftCluster } from "./raft-cluster.ts";
import { untilSucceeds } from "./until.ts";

/** The target of the PostgreSQL client tests: a three-node cluster, or PostgreSQL itself. */
export interface Database {
  /** The `postgresql://` URL of the leader. */
  readonly url: string;
  /** The URL of a read-only follower. Equal to `url` when the target is PostgreSQL. */
  readonly followerUrl: string;
  readonly isOurs: boolean;
  close(): Promise<void>;
}

/** Graph nodes with the label `Person`, which SQL exposes as a table of that name. */
const PEOPLE = [
  { id: "ada", name: "Ada", born: 1815 },
  { id: "bob", name: "Bob", born: 1901 },
];

const IDS = ["n1", "n2", "n3"];

/**
 * With `CLIENTS_POSTGRES=postgresql://user@host:port/database` the tests run in a temporary
 * database on that server, which checks their expectations against PostgreSQL.
 */
export function startDatabase(): Promise<Database> {
  const { CLIENTS_POSTGRES: other } = process.env;
  return other === undefined ? startCluster() : createDatabase(other);
}

async function startCluster(): Promise<Database> {
  const folder = mkdtempSync(path.join(tmpdir(), "clients-"));
  const sql = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: "127.0.0.1:0" };
  const cluster = await RaftCluster.make(folder, IDS, sql);
  await Promise.all(IDS.map((id) => cluster.start(id, IDS)));
  const leader = cluster.node(await cluster.leader());
  for (const { id, ...properties } of PEOPLE) {
    const person = { labels: ["Person"], properties };
    const { status, text } = await httpRequest(`${leader.url}/nodes/${id}`, "PUT", person);
    if (status >= 300) throw new Error(text);
  }
  const urlOf = ({ log }: { log(): string }) => {
    const address = /postgresql:\/\/(127\.0\.0\.1:\d+)/.exec(log())?.[1];
    return `postgresql://me@${address}/graph`;
  };
  return {
    url: urlOf(leader),
    followerUrl: urlOf(cluster.node(await cluster.follower())),
    isOurs: true,
    close: async () => {
      await cluster.close();
      rmSync(folder, { recursive: true });
    },
  };
}

async function createDatabase(server: string): Promise<Database> {
  const name = `clients_${process.pid}`;
  const url = new URL(server);
  url.pathname = `/${name}`;
  const run = async (where: string, ...texts: readonly string[]) => {
    const client = new pg.Client(where);
    await client.connect();
    for (const text of texts) await client.query(text);
    await client.end();
  };
  await run(server, `CREATE DATABASE ${name}`);
  const rows = PEOPLE.map((one) => `('${one.id}', '${one.name}', ${one.born})`);
  await run(
    url.href,
    `CREATE TABLE "Person" (_id text, name text, born bigint)`,
    `INSERT INTO "Person" VALUES ${rows}`,
  );
  return {
    url: url.href,
    followerUrl: url.href,
    isOurs: false,
    close: () => run(server, `DROP DATABASE ${name} WITH (FORCE)`),
  };
}

/** Polls until a write is visible on the follower. */
export const replicated = <T>(probe: () => Promise<T | undefined | false>) =>
  untilSucceeds("the write is visible on the follower", probe);
