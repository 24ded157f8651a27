import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { expect, it, onTestFinished } from "vitest";
import { startNornicd } from "../harness/nornicd.ts";
import { releasedJson, unpackReleased } from "../harness/released-files.ts";
import {
  BOLT_AND_SQL,
  listenersOf,
  runRecordedQueries,
} from "../harness/workloads/recorded-queries.ts";

it("SQ-21 a node converts its tables after the raise, beside a writer", async () => {
  const folder = mkdtempSync(path.join(tmpdir(), "numeric-conversion-"));
  const dataDir = unpackReleased("12f5ee3", "standalone", folder);
  const node = await startNornicd({ dataDir, environment: BOLT_AND_SQL });
  const client = new pg.Client((await listenersOf(node)).sqlUrl.replace("//", "//me@"));
  onTestFinished(async () => {
    await client.end();
    await node.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  });
  await client.connect();
  await client.query(`CREATE TABLE prices (id numeric PRIMARY KEY, amount numeric(30, 2));
    INSERT INTO prices SELECT n / 10.0, 0.10 FROM generate_series(1, 2500) n`);
  const long = "INSERT INTO prices VALUES (0, 12345678901234567890.12)";
  await client.query(long);
  let increments = 0;
  do {
    await client.query("UPDATE prices SET amount = amount + 0.01 WHERE id = 0.10");
    increments += 1;
    await sleep(50);
  } while (!/numeric_converted.*rates/.test(node.log()));
  const { rows } = await client.query(
    "SELECT count(*), sum(amount) - $1 * 0.01 AS sum FROM prices",
    [increments],
  );
  expect(rows).toEqual([{ count: "2501", sum: "12345678901234568140.12" }]);

  const recorded = releasedJson<Record<string, unknown>>("12f5ee3", "standalone-queries");
  const selects = Object.entries(recorded).filter(([text]) => text.startsWith("SELECT"));
  const texts = selects.map(([text]) => text);
  expect(node.log()).toMatch(/format_raised.*backup/);
  expect(await runRecordedQueries(await listenersOf(node), texts)).toEqual(
    Object.fromEntries(selects),
  );
}, 120_000);
