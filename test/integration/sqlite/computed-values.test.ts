import { readFileSync } from "node:fs";
import { createClient } from "@libsql/client";
import { expect, it, onTestFinished } from "vitest";
import { testDirectory } from "../../harness/access.ts";
import { ROOT, startNornicd } from "../../harness/nornicd.ts";
import { repeated } from "../../support/lane-sampling.ts";

it("refuses a computed value beyond the budget, whose memory the manual exempts", async () => {
  const limits = readFileSync(`${ROOT}/docs/reference/limits.md`, "utf8");
  const [, documented] = /does not bound.*SQLite.*`(zeroblob\(\d+\))`.*TOO_LARGE/.exec(limits)!;
  const value = repeated("zeroblob(50000000)", documented);
  const environment = { NORNICDB_HRANA_ADDR: "127.0.0.1:0", NORNICDB_MEMORY_BYTES: `${2 ** 29}` };
  const server = await startNornicd({ dataDir: testDirectory(), args: ["sqlite"], environment });
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  const client = createClient({ url: server.url });
  await client.execute("CREATE TABLE t (v)");
  await expect(client.execute(`SELECT ${value}`)).rejects.toThrow("TOO_LARGE");
  await expect(client.execute(`INSERT INTO t VALUES (1) RETURNING ${value}`)).rejects.toThrow(
    /TOO_LARGE/,
  );
  await client.execute("INSERT INTO t VALUES (2)");
  expect((await client.execute("SELECT v FROM t")).rows).toEqual([{ v: 2 }]);
});
