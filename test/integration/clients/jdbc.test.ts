import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { JDBC_DRIVER, requires } from "../../harness/prerequisites.ts";
import { replicated, startDatabase } from "../../harness/sql-database.ts";

const fileOf = (name: string) => fileURLToPath(new URL(`./jdbc/${name}`, import.meta.url));

async function query(url: string, text: string) {
  const client = new pg.Client(url);
  await client.connect();
  return client.query(text).finally(() => client.end());
}

it("JDBC reports the same metadata as for PostgreSQL", requires("jdbc", "postgres"), async () => {
  const [cluster, postgres] = await Promise.all([startDatabase(), PostgresProcess.start()]);
  onTestFinished(async () => void (await Promise.all([cluster.close(), postgres.stop()])));
  const server = `127.0.0.1:${postgres.port}`;
  for (const text of ["CREATE ROLE me LOGIN", "CREATE DATABASE graph OWNER me"])
    await query(`postgresql://postgres@${server}`, text);
  const oracle = `postgresql://me@${server}/graph`;
  for (const url of [oracle, cluster.url])
    await query(url, readFileSync(fileOf("schema.sql"), "utf8"));
  await replicated(
    async () => (await query(cluster.followerUrl, "SELECT FROM pg_views")).rowCount === 1,
  );

  const urls = [oracle, cluster.url, cluster.followerUrl].map(
    (url) => `jdbc:postgresql://${new URL(url).host}/graph?user=me`,
  );
  const { stdout } = await promisify(execFile)("java", [
    "-XX:TieredStopAtLevel=1",
    "-cp",
    JDBC_DRIVER,
    fileOf("Metadata.java"),
    ...urls,
  ]);
  const [expected, leader, follower] = stdout.split("=====\n");
  expect(expected).toContain("imported keys: ");
  expect(leader).toBe(expected);
  expect(follower).toBe(expected);
});
