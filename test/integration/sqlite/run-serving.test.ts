import { once } from "node:events";
import { createServer } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { requires } from "../../harness/prerequisites.ts";
import { SERVER, Server } from "../../harness/served.ts";
import { Machine, POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";

const problemsOf = async (server: Server) =>
  (await (await server.admin("/health")).json()).replication.problems;

it("RN-5 RN-9 restarts a server whose health check fails, that does not listen, or that exits first", async () => {
  const server = await Server.create();
  const flags = ["--health-path", "/healthz", "--hang-timeout", "500ms"];
  const first = server.run(["sh", "-c", "node server.cjs; exit $?"], flags);
  await server.serves();
  await server.request("/unready");
  await first.prints("did not serve for 0.5 s (the application's health check /healthz responds");
  await server.serves();
  expect([server.starts, await first.signal("SIGTERM")]).toEqual([2, 0]);

  // The member remembers that this application is a server.
  server.write("release", "exits");
  await server.run(SERVER).prints("exited with code 0 before it listened on PORT, and restarts");
  expect(await server.current.signal("SIGTERM")).toBe(0);
  await server
    .run(["sleep", "600"], ["--start-timeout", "200ms"])
    .prints("did not serve for 0.4 s (the application does not accept connections on PORT");
});

it("does not take another program's listener for its own", requires("linux"), async () => {
  const server = await Server.create({}, { release: "silent" });
  const other = createServer().listen(Number(server.settings.PORT), "127.0.0.2");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  server.run(SERVER);
  await until("the application prints its process id", async () => server.starts === 1, POLLS);
  const isNamed = async () => JSON.stringify(await problemsOf(server)).includes("another program");
  await until("the other listener is reported", isNamed);
  expect([await server.passes("/serving"), await server.passes("/readyz")]).toEqual([false, false]);

  server.write("release", "");
  process.kill(Number(server.current.printed("started")[0]), "SIGKILL");
  await server.serves();
});

it("RN-9 restarts a blocked event loop, unless a load, a transaction or queries block it", async () => {
  const startsAfter = async (action: string) => {
    const server = await Server.create();
    server.run(SERVER, ["--hang-timeout", "3s"]);
    await server.serves();
    const response = server.request(`/${action}/${action === "hang" ? 0 : 12_000}`).catch(() => {});
    await server.current.prints("event loop has been blocked");
    // A liveness probe would restart the whole member.
    if (action !== "hang") expect(await server.passes("/livez"), action).toBe(true);
    await response;
    await server.serves();
    return server.starts;
  };
  const actions = ["hang", "load", "transaction", "query", "reads"];
  expect(await Promise.all(actions.map(startsAfter))).toEqual([2, 1, 1, 1, 1]);
});

it("RN-10 an application that writes its path without the preload does not serve, and stays", async () => {
  const server = await Server.create();
  const command = ["sh", "-c", "NODE_OPTIONS=--max-old-space-size=512 node server.cjs"];
  const run = server.run(command, ["--hang-timeout", "100ms"]);
  await run.prints("is defective: a program has written");
  expect([await server.passes("/serving"), server.starts]).toEqual([false, 1]);
  expect(await server.ctl("doctor")).toMatch(/^exit 2\n.*fail +sqlite_file_replaced/s);
});

it("a standalone application that writes only another database serves, and fails doctor", async () => {
  const server = await Server.create({}, { release: "mistyped" });
  await server.run(SERVER).prints("the application has written App.db");
  await server.serves();
  expect(await server.ctl("doctor")).toMatch(/^exit 2\n.*fail +files_unlisted .*App\.db/s);
});

it("RN-5 says why it ends, and judges the steps of a command together", async () => {
  const files = {
    "step.cjs": "",
    "cache.cjs": `require("better-sqlite3")("cache.db").prepare("SELECT 1").get()`,
    "job.cjs": `require("better-sqlite3")("app.db").exec("CREATE TABLE t (v)")`,
  };
  const run = new Machine({}, files).run([
    "sh",
    "-c",
    "node step.cjs && node cache.cjs && node job.cjs",
  ]);
  expect(await run.exited).toBe(0);
  expect(run.err).toContain("exited with code 0, so this member stops");
  expect(run.err).not.toContain("application_unreplicated");
});
