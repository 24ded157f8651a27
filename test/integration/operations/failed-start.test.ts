import { spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { build } from "esbuild";
import pg from "pg";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { ROOT, startNornicd } from "../../harness/nornicd.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { runNornicd } from "../../harness/run-program.ts";
import { BOLT_AND_SQL, listenersOf } from "../../harness/workloads/recorded-queries.ts";

const folder = mkdtempSync(path.join(tmpdir(), "failed-start-"));
const at = (name: string) => path.join(folder, name);
const newFolder = () => mkdtempSync(at("data-"));
/** Killed, so that recovery would change it; without SQL tables, so that a region can convert it. */
const killedGraph = () => unpackReleased("cd62eb7", "standalone-killed", newFolder());

const APP = `import("nornic-replication").then(async ({ openGraph }) => {
  const graph = await openGraph({ dataDir: process.env.DATA, settings: JSON.parse(process.env.SETTINGS ?? "{}") });
  await graph.query("CREATE (:Started)");
  const { records } = await graph.query("MATCH (n:Started) RETURN count(n) AS n");
  await graph.close();
  console.log("started", records[0].n);
})`;

function runApp(args: readonly string[], env: Record<string, string>) {
  const options = {
    cwd: folder,
    input: APP,
    encoding: "utf8",
    env: { ...process.env, ...env },
  } as const;
  return spawnSync(process.execPath, args, options);
}

const occupant = createServer();
const takenAddress = () => `127.0.0.1:${(occupant.address() as AddressInfo).port}`;

beforeAll(async () => {
  mkdirSync(at("node_modules"));
  symlinkSync(ROOT, at("node_modules/nornic-replication"));
  symlinkSync(path.join(ROOT, "node_modules/better-sqlite3"), at("node_modules/better-sqlite3"));
  writeFileSync(at("app.mjs"), APP);
  writeFileSync(at("garbage"), "neither a certificate nor a token\n");
  writeFileSync(
    at("no-threads.cjs"),
    'if (!require("node:worker_threads").isMainThread) throw new Error("main thread only");',
  );
  await once(occupant.listen(0, "127.0.0.1"), "listening");
});
afterAll(() => {
  occupant.close();
  rmSync(folder, { recursive: true, force: true });
});

describe("an application", () => {
  it.each([
    ["from standard input", ["--input-type=module"], {}],
    ["with --eval", ["--input-type", "module", "--max-old-space-size=512", "--eval", APP], {}],
    ["with -p", ["--input-type=commonjs", "-p", APP], {}],
    ["with --input-type in NODE_OPTIONS", [], { NODE_OPTIONS: "--input-type=module" }],
  ])("runs %s", (_, args, env) => {
    const { stdout, stderr } = runApp(args, { DATA: killedGraph(), ...env });
    expect(stdout, stderr).toContain("started 1");
  });

  it("writes only into data/, which the manual tells a file watcher to ignore", () => {
    const cwd = newFolder();
    const program = `import { openStateMachine } from "nornic-replication";
      const node = await openStateMachine({ initial: () => ({}), apply() {} }, { env: {} });
      await node.apply(1);
      await node.close();`;
    const args = ["--input-type=module", "--eval", program];
    expect(spawnSync(process.execPath, args, { cwd }).status).toBe(0);
    expect(readdirSync(cwd)).toEqual(["data"]);
  });

  it.each([
    ["esm", "mjs"],
    ["cjs", "cjs"],
  ] as const)(
    "bundled as %s gets an error that says to mark the package external, and then runs",
    async (format, extension) => {
      const outfile = at(`bundle.${extension}`);
      const bundle = (...external: string[]) =>
        build({
          entryPoints: [at("app.mjs")],
          outfile,
          bundle: true,
          platform: "node",
          format,
          external,
          logLevel: "error",
        });
      await bundle();
      const dataDir = killedGraph();
      const before = directoryHashes(dataDir);
      for (const DATA of [dataDir, at("not-created")]) {
        expect(runApp([outfile], { DATA }).stderr).toMatch(
          /^Error: a thread did not start.*--external:nornic-replication/m,
        );
      }
      expect(directoryHashes(dataDir)).toEqual(before);
      expect(existsSync(at("not-created"))).toBe(false);
      const single = runApp([outfile], { DATA: dataDir, SETTINGS: '{"cluster.threads":"single"}' });
      expect(single.stdout, single.stderr).toContain("started 1");
      await bundle("nornic-replication");
      const external = runApp([outfile], { DATA: dataDir });
      expect(external.stdout, external.stderr).toContain("started 2");
    },
  );

  it.each([
    ["existing data", killedGraph],
    ["an empty directory", newFolder],
  ])("whose threads fail gets the cause, and %s stays unchanged", (_, prepare) => {
    const DATA = prepare();
    const before = directoryHashes(DATA);
    const { stderr } = runApp(["--require", at("no-threads.cjs"), at("app.mjs")], { DATA });
    expect(stderr).toContain("thread did not start: main thread only");
    expect(directoryHashes(DATA)).toEqual(before);
  });
});

describe("WI-10 a failed start of the server changes no byte", () => {
  const member = (mode: string) => ({
    NORNICDB_CLUSTER_MODE: mode,
    NORNICDB_CLUSTER_BIND_ADDR: "127.0.0.1:0",
    NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
  });
  const REGION = { ...member("multi_region"), NORNICDB_CLUSTER_REGION_ID: "eu" };

  async function expectRefusal(
    dataDir: string,
    environment: Record<string, string>,
    cause: RegExp,
  ) {
    const before = directoryHashes(dataDir);
    const { code, err } = await runNornicd([], {
      NORNICDB_DATA_DIR: dataDir,
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_BOLT_ENABLED: "false",
      ...environment,
    });
    expect(err).toMatch(cause);
    expect(code).not.toBe(0);
    expect(directoryHashes(dataDir)).toEqual(before);
    return code;
  }

  it.each(["HTTP_ADDR", "BOLT_ADDR", "SQL_ADDR", "CLUSTER_BIND_ADDR"])(
    "as a region, with %s in use",
    async (setting) => {
      const environment = { ...REGION, ...BOLT_AND_SQL, [`NORNICDB_${setting}`]: takenAddress() };
      const code = await expectRefusal(killedGraph(), environment, /EADDRINUSE/);
      // systemd restarts the node after any status but this one.
      expect(code === 78).toBe(setting !== "CLUSTER_BIND_ADDR");
    },
  );

  const garbageTls = (prefix: string) => ({
    [`${prefix}_ENABLED`]: "true",
    [`${prefix}_CERT_FILE`]: at("garbage"),
    [`${prefix}_KEY_FILE`]: at("garbage"),
  });

  it.each([
    ["a missing secret file", { NORNICDB_CLUSTER_SECRET_FILE: at("missing") }, /SECRET_FILE/],
    ["a malformed tokens file", { NORNICDB_AUTH_TOKENS_FILE: at("garbage") }, /token/i],
    ["a malformed client certificate", garbageTls("NORNICDB_TLS"), /PEM/],
    [
      "a malformed peer certificate",
      { ...garbageTls("NORNICDB_CLUSTER_TLS"), NORNICDB_CLUSTER_TLS_CA_FILE: at("garbage") },
      /PEM|certificate/,
    ],
    [
      "no cluster to join",
      { NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "false" },
      /joining a cluster would delete it/,
    ],
  ])("as a region, with %s", (_, environment, cause) =>
    expectRefusal(killedGraph(), { ...REGION, ...environment }, cause),
  );

  it.each([
    ["regions-eu1", {}, /one of several regions/],
    ["regions-eu1", member("raft"), /one of several regions/],
    ["raft-n1", {}, /a member of cluster/],
    ["pair-p1", {}, /a node of a standby pair/],
    ["standalone-killed", REGION, /SQL/],
  ])("in the wrong mode: %s with %j", (name, environment, cause) =>
    expectRefusal(unpackReleased("12f5ee3", name, newFolder()), environment, cause),
  );

  it("as a region, with SQL tables that only the log holds", async () => {
    const dataDir = newFolder();
    const store = path.join(dataDir, "graph.db");
    await (await startNornicd({ dataDir })).kill("SIGTERM");
    copyFileSync(store, at("empty.db"));
    const node = await startNornicd({ dataDir, environment: BOLT_AND_SQL });
    const { hostname: host, port } = new URL((await listenersOf(node)).sqlUrl);
    const client = new pg.Client({ host, port: Number(port), user: "test", database: "nornicdb" });
    await client.connect();
    await client.query("CREATE TABLE t (id int)");
    await client.end();
    await node.kill("SIGTERM");
    copyFileSync(at("empty.db"), store);
    await expectRefusal(dataDir, REGION, /SQL writes that are not yet applied/);
  });

  it("and stores no identity in a new directory", () =>
    expectRefusal(newFolder(), { NORNICDB_HTTP_ADDR: takenAddress() }, /EADDRINUSE/));

  it("and does not replace a lost identity by one of another cluster", () => {
    const dataDir = killedGraph();
    rmSync(path.join(dataDir, "replication/node.json"));
    return expectRefusal(dataDir, { NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "other" }, /other/);
  });

  it("and does not quarantine a corrupt store", () => {
    const dataDir = unpackReleased("cd62eb7", "standalone", newFolder());
    copyFileSync(at("garbage"), path.join(dataDir, "graph.db"));
    return expectRefusal(dataDir, { NORNICDB_HTTP_ADDR: takenAddress() }, /EADDRINUSE/);
  });
});
