import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import path from "node:path";
import Database from "better-sqlite3";
import { Agent, fetch } from "undici";
import { expect, it, onTestFinished } from "vitest";
import { spawnServer } from "../../../cmd/testing/launcher/index.ts";
import { loadConfig } from "../../../pkg/config/load.ts";
import { issueCertificate, makeAuthority } from "../../harness/certificates.ts";
import { NORNICD } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { until } from "../../harness/until.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";
import { execute, pipeline, rawSocket } from "../../support/sqlite/hrana.ts";

it("nornicd sqlite serves an existing file over TLS, and rereads its tokens", async () => {
  const cwd = scratchDirectory();
  const write = (name: string, text: string) => writeFileSync(path.join(cwd, name), text);
  const authority = await makeAuthority("test");
  const { certificate, key } = await issueCertificate(authority, "a");
  write("cert", certificate);
  write("key", key);
  write("tokens", "read app the-first-long-token");
  new Database(path.join(cwd, "app.db")).exec("CREATE TABLE t AS SELECT 'kept' AS v").close();
  const server = spawnServer({
    program: NORNICD,
    args: ["sqlite", "--data-dir", "data", "--from", "app.db"],
    cwd,
    environment: {
      NORNICDB_HRANA_ADDR: "127.0.0.1:0",
      NORNICDB_AUTH_TOKENS_FILE: "tokens",
      NORNICDB_TLS_ENABLED: "true",
      NORNICDB_TLS_CERT_FILE: "cert",
      NORNICDB_TLS_KEY_FILE: "key",
    },
  });
  onTestFinished(async () => void (await server.kill("SIGKILL")));
  const { url } = await server.ready;
  const dispatcher = new Agent({ connect: { ca: authority.cert } });
  const read = async (token: string) => {
    const headers = { authorization: `Bearer the-${token}-long-token` };
    const body = JSON.stringify(execute("SELECT v FROM t"));
    return (await fetch(`${url}/v1/execute`, { method: "POST", headers, body, dispatcher })).text();
  };
  expect(url).toMatch(/^https:/);
  expect(await read("first")).toContain('"kept"');
  write("tokens", "read app the-second-long-token");
  await until("the token is revoked", async () => /UNAUTHENTICATED/.test(await read("first")));
  expect(await read("second")).toContain('"kept"');

  const post = async (base: unknown, body: object) => {
    const headers = { authorization: "Bearer the-second-long-token" };
    const options = { method: "POST", headers, body: JSON.stringify(body), dispatcher };
    return (await (await fetch(`${base}/v3/pipeline`, options)).json()) as Record<string, unknown>;
  };
  const { baton } = await post(url, { requests: [execute("BEGIN")] });
  const batch = { steps: [execute("SELECT v FROM t")] };
  const requests = [{ type: "batch", batch }, { type: "get_autocommit" }, { type: "close" }];
  const { base_url } = await post(url, { baton, requests });
  expect(await post(base_url, { requests: [execute("COMMIT")] })).toMatchObject({
    base_url: url,
    results: [{ type: "ok" }],
  });
  write("tokens", "read app short");
  await until("the token is revoked", async () => /UNAUTHENTICATED/.test(await read("second")));
  expect(await server.kill("SIGTERM")).toEqual({ code: 0, signal: null });
});

it("refuses to serve other machines without authentication", () => {
  expect(() => loadConfig({ env: { NORNICDB_HRANA_ADDR: ":8080" } })).toThrow(
    "without authentication",
  );
});

it(
  "serves beside an endless query, and ends it with its client or its node",
  requires("linux"),
  async () => {
    const server = spawnServer({
      program: NORNICD,
      args: ["sqlite", "--data-dir", scratchDirectory()],
      environment: { NORNICDB_HRANA_ADDR: "127.0.0.1:0" },
    });
    onTestFinished(async () => void (await server.kill("SIGKILL")));
    const url = String((await server.ready).url);
    const endless =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT sum(i) FROM n";
    for (const table of ["client", "node"]) {
      const { socket, request } = await rawSocket(url);
      await request(execute("SELECT 1"));
      const [pid] = readFileSync(
        `/proc/${server.process.pid}/task/${server.process.pid}/children`,
        "utf8",
      ).split(" ");
      void request(execute(endless));
      await request({ type: "open_stream", stream_id: 1 });
      const requests = [
        execute(`CREATE TABLE ${table} AS SELECT 7`),
        execute(`SELECT * FROM ${table}`),
      ];
      const { results } = await pipeline(url, { requests });
      expect(results[1].response.result.rows).toMatchObject([[{ value: "7" }]]);
      const runs = async () =>
        (await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "")).includes("sqlite-reader");
      expect(await runs()).toBe(true);
      if (table === "client") socket.terminate();
      else await server.kill("SIGKILL");
      await until("the query has ended", async () => !(await runs()));
      // An exiting process has no command line, but is the first child until it is reaped.
      if (table === "client") await until("it is reaped", () => !existsSync(`/proc/${pid}`));
    }
  },
);
