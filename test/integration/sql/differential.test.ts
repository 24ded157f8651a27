/**
 * Generated statements on a node and on PostgreSQL. `SQL_STATEMENTS` sets their number and
 * `SQL_SEED` the seed; `SQL_REPORT` names a file for all differences and unsupported statements.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { seededRandom } from "../../../pkg/simulation/index.ts";
import { startNornicd } from "../../harness/nornicd.ts";
import { PostgresProcess } from "../../harness/peers/postgres-process.ts";
import { requires } from "../../harness/prerequisites.ts";
import { repeated, scaled } from "../../support/lane-sampling.ts";
import { isFoldedAway, judge, outcomeOf } from "../../support/sql/differential/compare.ts";
import { TIME_ZONES } from "../../support/sql/differential/grammar.ts";
import { StatementGenerator } from "../../support/sql/differential/statements.ts";
import { schema } from "../../support/sql/differential/values.ts";

const COUNT = Number(process.env.SQL_STATEMENTS ?? scaled(repeated(400, 800), 2_000));
const SEED = process.env.SQL_SEED ?? "1";
/** Each round has its own rows and time zone. */
const ROUND = Math.min(500, Math.ceil(COUNT / 4));

async function connect(port: number | undefined, database: string): Promise<pg.Client> {
  const client = new pg.Client({ host: "127.0.0.1", port, user: "postgres", database });
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

async function startOurs(): Promise<pg.Client> {
  const dataDir = mkdtempSync(`${tmpdir()}/sql-differential-`);
  const [port] = await freePorts(1);
  const environment = { NORNICDB_SQL_ENABLED: "true", NORNICDB_SQL_ADDR: `127.0.0.1:${port}` };
  const node = await startNornicd({ dataDir, environment });
  onTestFinished(async () => {
    await node.kill("SIGKILL");
    rmSync(dataDir, { recursive: true });
  });
  return connect(port, "generated");
}

async function startPostgres(): Promise<pg.Client> {
  const postgres = await PostgresProcess.start();
  onTestFinished(() => postgres.stop());
  const admin = await connect(postgres.port, "postgres");
  await admin.query(
    "CREATE DATABASE generated TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'",
  );
  const client = await connect(postgres.port, "generated");
  await client.query("SET jit = off");
  return client;
}

it("SQ-1 generated statements get PostgreSQL's rows and types, its error class, or 0A000", {
  ...requires("postgres"),
  timeout: 300_000 + 50 * COUNT,
}, async () => {
  const clients = [await startOurs(), await startPostgres()] as const;
  const counts = { answered: 0, unsupported: 0, rejected: 0, listed: 0, different: 0 };
  const findings = [];
  for (let first = 0; first < COUNT; first += ROUND) {
    const random = seededRandom(`${SEED}/${first}`);
    const zone = TIME_ZONES[(first / ROUND) % TIME_ZONES.length];
    const setup = [`SET TIME ZONE '${zone}'`, "DROP TABLE IF EXISTS t1, t2, extremes"];
    for (const text of [...setup, ...schema(random)])
      await Promise.all(clients.map((client) => client.query(text)));
    for (let at = first; at < Math.min(first + ROUND, COUNT); at += 1) {
      const statement = new StatementGenerator(random.fork(`${at}`)).statement();
      const { text } = statement;
      const [ours, theirs] = await Promise.all([
        outcomeOf(clients[0], text),
        outcomeOf(clients[1], text),
      ]);
      let verdict = judge(statement, ours, theirs);
      if (verdict === "different" && (await isFoldedAway(clients[1], text, ours)))
        verdict = "listed";
      counts[verdict] += 1;
      if (verdict === "different" || verdict === "unsupported")
        findings.push({ verdict, at, zone, text, ours, theirs });
    }
  }
  if (process.env.SQL_REPORT !== undefined)
    writeFileSync(process.env.SQL_REPORT, JSON.stringify({ counts, findings }));
  expect(findings.filter(({ verdict }) => verdict === "different").slice(0, 5)).toEqual([]);
  expect(counts.answered / (counts.answered + counts.unsupported)).toBeGreaterThan(0.9);
  expect(counts.answered).toBeGreaterThan(0.8 * COUNT);
});
