import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import pg from "pg";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";

const dataDir = mkdtempSync(`${tmpdir()}/sql-memory-`);
let node: Nornicd;
let offender: pg.Client;
let bystander: pg.Client;

beforeAll(async () => {
  const [port] = await freePorts(1);
  const environment = {
    NODE_OPTIONS: "--max-old-space-size=512",
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: `127.0.0.1:${port}`,
  };
  node = await startNornicd({ dataDir, environment });
  const connect = async (): Promise<pg.Client> => {
    const client = new pg.Client({ host: "127.0.0.1", port, user: "test", database: "nornic" });
    await client.connect();
    return client;
  };
  [offender, bystander] = [await connect(), await connect()];
  await offender.query("CREATE TABLE t (v text)");
});

afterAll(async () => {
  await Promise.all([offender.end(), bystander.end()]);
  await node.kill("SIGKILL");
  rmSync(dataDir, { recursive: true });
});

const SETTING = "NORNICDB_QUERY_MEMORY_BYTES";
const WIDE_ROW = Array.from({ length: 60 }, (_, at) => `repeat('x', ${16_000_000 + at})`).join();

it.each([
  ["an insert", "INSERT INTO t SELECT generate_series(1, 1000000000)", "54000", "200000 rows"],
  ["array_agg", "SELECT array_agg(g) FROM generate_series(1, 1000000000) g", "53200", SETTING],
  [
    "string_agg",
    "SELECT string_agg(repeat('x', 10000), '') FROM generate_series(1, 1000000000)",
    "53200",
    SETTING,
  ],
  ["a wide row", `SELECT ${WIDE_ROW}`, "53200", SETTING],
])("under a heap of 512 MiB, %s fails alone", async (_, text, code, message) => {
  await bystander.query("BEGIN; INSERT INTO t SELECT generate_series(1, 1000)");
  await expect(offender.query(text)).rejects.toMatchObject({
    code,
    message: expect.stringContaining(message),
  });
  expect((await bystander.query("COMMIT")).command).toBe("COMMIT");
});
