import { randomBytes } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { gzipSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { openSqliteStorage } from "../../../pkg/storage/index.ts";
import { backupStatus, untilArchived } from "../../harness/backup-rounds.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { repeatUntil, until, untilSucceeds } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

const folder = mkdtempSync(path.join(tmpdir(), "backup-commands-"));
const at = (name: string) => path.join(folder, name);
const urlOf = (name: string) => pathToFileURL(at(name)).href;
const KEY = { NORNICDB_BACKUP_ENCRYPTION_KEY: randomBytes(32).toString("base64") };
const nodes: Nornicd[] = [];
let directories = 0;

afterAll(async () => {
  await Promise.all(nodes.map((node) => node.kill("SIGKILL")));
  rmSync(folder, { recursive: true });
});

async function start(name: string, environment: Record<string, string>): Promise<Nornicd> {
  const listeners = {
    NORNICDB_BOLT_ENABLED: "true",
    NORNICDB_BOLT_ADDR: "127.0.0.1:0",
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: "127.0.0.1:0",
  };
  const node = await startNornicd({
    dataDir: at(name),
    environment: { ...listeners, ...environment },
  });
  nodes.push(node);
  return node;
}

async function json(args: readonly string[], environment: Record<string, string> = KEY) {
  const { out, err } = await run([...args, "--json"], environment);
  return JSON.parse(out || err);
}

async function execute(node: Nornicd, language: string, statement: string): Promise<void> {
  expect(await run([language, statement, "--endpoint", node.url])).toMatchObject({ err: "" });
}

const put = async (node: Nornicd, id: string) =>
  expect((await httpRequest(`${node.url}/nodes/${id}`, "PUT", {})).status).toBeLessThan(300);

/** Restores into a new directory. @returns the number of nodes, or the error */
async function restoredNodes(args: readonly string[], environment?: Record<string, string>) {
  directories += 1;
  const dataDir = at(`restored-${directories}`);
  const { error } = await json(["restore", "--data-dir", dataDir, ...args], environment);
  if (error !== undefined) return error;
  const storage = await openSqliteStorage({ path: `${dataDir}/graph.db`, threads: "single" });
  const counts = await storage.counts(NO_POSITION);
  await storage.close();
  return counts.nodes;
}

/** A time that is strictly between the writes before and after the call. */
async function pause(): Promise<string> {
  await sleep(5);
  const time = new Date().toISOString();
  await sleep(5);
  return time;
}

const objectsOf = (name: string, kind: string) =>
  readdirSync(at(name), { recursive: true, encoding: "utf8" })
    .filter((one) => one.includes(`/${kind}-`))
    .sort();

async function backupFindings(name: string, environment: Record<string, string>): Promise<string> {
  const settings = {
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ENABLED: "false",
    ...environment,
  };
  const findings: Record<string, string>[] = (
    await json(["doctor", "--data-dir", at(name)], settings)
  ).findings;
  return findings
    .flatMap((one) => (one.name === "backup" ? `${one.status} ${one.detail}` : []))
    .join("\n");
}

describe("the backup of a node that was stopped cleanly", () => {
  const from = ["--from", urlOf("backup")];
  const times: string[] = [];

  beforeAll(async () => {
    const node = await start("node", { ...KEY, NORNICDB_BACKUP_URL: urlOf("backup") });
    await execute(
      node,
      "cypher",
      "UNWIND range(1, 5) AS i CREATE (:Confidential {i: i})-[:R]->(:B)",
    );
    times.push(await pause());
    await untilArchived(node);
    await execute(node, "cypher", "MATCH (n:Confidential) WHERE n.i < 3 SET n.seen = true");
    await execute(node, "cypher", "CREATE INDEX FOR (n:B) ON (n.name)");
    await execute(node, "sql", "CREATE TABLE t (k int PRIMARY KEY, v text UNIQUE)");
    await execute(node, "sql", "INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')");
    await execute(node, "sql", "UPDATE t SET v = 'z' WHERE k = 1; DELETE FROM t WHERE k = 2");
    await execute(node, "sql", "DROP TABLE t");
    await httpRequest(`${node.url}/nodes/absent`, "PATCH", { properties: { rejected: true } });
    await untilArchived(node);
    times.push(await pause());
    await execute(node, "cypher", "MATCH (n:Confidential) DETACH DELETE n");
    times.push(await pause());
    await node.kill("SIGTERM");
  });

  it("lists what each transaction did, and omits a rejected one", async () => {
    const { out } = await run(["backup", "log", ...from], KEY);
    expect(
      out
        .trimEnd()
        .split("\n")
        .map((line) => line.split(/ {2,}/).slice(2)),
    ).toEqual([
      ["created", "changed", "deleted"],
      ["10 nodes, 5 relationships", "-", "-"],
      ["-", "2 nodes", "-"],
      ["1 definition", "-", "-"],
      ["1 definition", "-", "-"],
      ["3 rows", "-", "-"],
      ["-", "1 row", "-"],
      ["-", "-", "1 row"],
      ["-", "-", "2 rows, 1 definition"],
      ["-", "-", "5 nodes, 5 relationships"],
    ]);
  });

  it("filters transactions by time, deletions and number", async () => {
    const positions = async (...args: string[]): Promise<number[]> =>
      (await json(["backup", "log", ...from, ...args])).transactions.map(
        ({ position }: { position: number }) => position,
      );
    const all = await positions();
    expect(await positions("--until", times[0] as string)).toEqual(all.slice(0, 1));
    expect(await positions("--since", times[1] as string)).toEqual(all.slice(-1));
    expect(await positions("--min-deleted", "3")).toEqual(all.slice(-2));
    expect(await positions("--limit", "3")).toEqual(all.slice(-3));
    const [last = 0] = all.slice(-1);
    expect(await restoredNodes([...from, "--before", String(last)])).toBe(10);
    expect(await restoredNodes([...from, "--position", String(last)])).toBe(5);
  });

  it("restores to a time, and refuses a target outside the backup", async () => {
    const restored = [];
    for (const time of times) restored.push(await restoredNodes([...from, "--at", time]));
    expect([...restored, await restoredNodes(from)]).toEqual([10, 10, 5, 5]);
    for (const target of ["--at=2001-01-01", "--at=2999-01-01", "--position=999", "--timeline=x"])
      expect(await restoredNodes([...from, target])).toMatchObject({ code: "BACKUP_TARGET" });
    expect(await restoredNodes(["--from", urlOf("nothing")])).toMatchObject({
      code: "BACKUP_MISSING",
    });
    expect(await restoredNodes([...from, "--at=yesterday"])).toMatchObject({ code: "USAGE" });
  });

  const flip = (file: string) => {
    const bytes = readFileSync(file);
    bytes.writeUInt8(bytes.readUInt8(bytes.length - 25) ^ 1, bytes.length - 25);
    writeFileSync(file, bytes);
  };
  const DEFECTS = [
    ["a missing segment", "log", 1, rmSync, "BACKUP_MISSING"],
    ["a missing last segment", "log", -1, rmSync, "BACKUP_MISSING"],
    ["a missing snapshot", "snapshot", 0, rmSync, "BACKUP_MISSING"],
    ["a corrupt segment", "log", -1, flip, "BACKUP_CORRUPT"],
    ["a corrupt snapshot", "snapshot", 0, flip, "BACKUP_CORRUPT"],
    ["a truncated segment", "log", 0, (file: string) => truncateSync(file, 100), "BACKUP_CORRUPT"],
  ] as const;

  it.each(DEFECTS)(
    "BK-6 names %s and leaves the target untouched",
    async (name, kind, index, damage, code) => {
      cpSync(at("backup"), at(name), { recursive: true });
      const object = objectsOf(name, kind).at(index) as string;
      damage(path.join(at(name), object));
      const named =
        code === "BACKUP_CORRUPT" ? object : object.match(/^.*\/(log-\d+-\d+|snapshot)-/)?.[0];
      const error = { code, cause: expect.stringContaining(named as string) };
      const before = directoryHashes(at("node"));
      for (const target of [at("node"), at("new/directory")]) {
        const args = ["restore", "--from", at(name), "--data-dir", target, "--force"];
        expect(await json(args)).toMatchObject({ error });
      }
      expect([directoryHashes(at("node")), existsSync(at("new"))]).toEqual([before, false]);
      expect(await json(["backup", "verify", "--from", at(name)])).toMatchObject({ error });
    },
  );

  it("doctor fails if the backup cannot be restored or written", async () => {
    cpSync(at("backup"), at("examined"), { recursive: true });
    const examine = (name: string, key: object = KEY) =>
      backupFindings("node", { ...key, NORNICDB_BACKUP_URL: urlOf(name) });
    expect(await examine("examined")).toMatch(/^ok .* s old$/);
    expect(await examine("examined", {})).toMatch(/^fail .*no key is set/);
    rmSync(path.join(at("examined"), objectsOf("examined", "snapshot")[0] as string));
    expect(await examine("examined")).toMatch(/^fail .*snapshot.* is missing/);
    expect(await examine("node/graph.db/below")).toMatch(/^fail .*ENOTDIR/);
  });

  it("BK-6 names a wrong or absent key", async () => {
    const wrong = await restoredNodes(from, { NORNICDB_BACKUP_ENCRYPTION_KEY: "x".repeat(32) });
    expect(wrong).toMatchObject({
      code: "BACKUP_KEY",
      cause: expect.stringContaining("different key"),
    });
    expect(await restoredNodes(from, {})).toMatchObject({ code: "BACKUP_KEY" });
    expect(existsSync(at(`restored-${directories}`))).toBe(false);
  });

  it("BK-3 keeps a rollback apart from the old history, and refuses a new database", async () => {
    cpSync(at("backup"), at("shared"), { recursive: true });
    const shared = ["--from", urlOf("shared")];
    const environment = { ...KEY, NORNICDB_BACKUP_URL: urlOf("shared") };
    await json(
      ["restore", "--data-dir", at("rolled-back"), "--at", times[1] as string],
      environment,
    );
    const node = await start("rolled-back", environment);
    await put(node, "later");
    await node.kill("SIGTERM");
    await expect(start("wiped", environment)).rejects.toThrow("no new database was started");
    expect(await restoredNodes(shared)).toBe(11);
    expect(await restoredNodes([...shared, "--at", times[2] as string])).toBe(5);
    const { histories } = await json(["backup", "list", ...shared]);
    expect(histories).toMatchObject([{ current: true }, { current: false }]);
    expect(await restoredNodes([...shared, "--timeline", histories[1].timeline])).toBe(5);
  });
});

describe("a running node", () => {
  it.each(["worker", "single"])(
    "BK-5 with %s threads, keeps the last snapshots, and starts again in an emptied directory",
    async (threads) => {
      const name = `retained-${threads}`;
      const node = await start(`node-${threads}`, {
        NORNICDB_CLUSTER_THREADS: threads,
        NORNICDB_BACKUP_URL: urlOf(name),
        NORNICDB_BACKUP_INTERVAL: "50ms",
        NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "1s",
        NORNICDB_BACKUP_RETENTION: "0s",
      });
      const verify = () => json(["backup", "verify", "--from", urlOf(name)], {});
      await untilArchived(node);
      await repeatUntil("the first snapshot has expired", async () => {
        await put(node, "changing");
        return !objectsOf(name, "snapshot")[0]?.includes("snapshot-0000000000000000");
      });
      await untilSucceeds("the backup is valid", async () => (await verify()).snapshots === 2);
      await untilSucceeds(
        "the directory is removed",
        async () => rmSync(at(name), { recursive: true }) ?? true,
      );
      await put(node, "other");
      await untilSucceeds("the backup is complete again", async () => (await verify()).nodes === 2);
      expect(await backupStatus(node)).toMatchObject({ state: "archiving" });
      await node.kill("SIGTERM");
    },
  );

  it("status, doctor and the metrics agree on a warning and on a failure", async () => {
    const url = urlOf("nested/backup");
    const node = await start("nested", { NORNICDB_BACKUP_URL: url });
    const settings = { NORNICDB_BACKUP_URL: url, NORNICDB_HTTP_ADDR: new URL(node.url).host };
    const expectAll = async (failing: number) => {
      const { exit, out } = await run(["status", "--endpoint", node.url]);
      expect([exit, out]).toEqual([
        2 * failing,
        expect.stringMatching(/^warning .*inside the data/m),
      ]);
      expect(await backupFindings("nested", settings)).toMatch(
        new RegExp(`^${failing ? "fail" : "ok"} .*\nwarn it is inside the data.*$`),
      );
      const { text } = await httpRequest(`${node.url}/metrics`);
      expect(text).toContain(`nornicdb_backup_failing{url="${url}"} ${failing}`);
      expect(text).toContain(`nornicdb_backup_warnings{url="${url}"} 1`);
    };
    await untilArchived(node);
    await expectAll(0);
    await untilSucceeds("a file replaces the directory", async () => {
      rmSync(at("nested/backup"), { recursive: true });
      return writeFileSync(at("nested/backup"), "") ?? true;
    });
    await until("the backup fails", async () => (await backupStatus(node)).state === "failing");
    await expectAll(1);
    await node.kill("SIGKILL");
  });

  it("lets the role backup save a snapshot and nothing else, and reads it back from a pipe", async () => {
    const [token, writer] = ["backup-token-0123456", "writer-token-0123456"];
    writeFileSync(at("tokens"), `backup nightly ${token}\nwrite app ${writer}\n`);
    const node = await start("guarded", { NORNICDB_AUTH_TOKENS_FILE: at("tokens") });
    const ctl = (as: string, ...args: string[]) =>
      run([...args, "--endpoint", node.url, "--token", as]);
    const statusOf = async (route: string, method = "GET") =>
      (await fetch(node.url + route, { method, headers: { authorization: `Bearer ${token}` } }))
        .status;
    expect([await statusOf("/metrics"), await statusOf("/nodes/a")]).toEqual([200, 403]);
    expect(await statusOf("/admin/raft/snapshot", "POST")).toBe(403);
    for (const language of ["cypher", "sql"])
      expect((await ctl(token, language, "SELECT 1")).exit).toBe(1);
    expect((await ctl(writer, "snapshot", "save", "-")).err).toContain("FORBIDDEN");
    expect((await ctl(writer, "cypher", "CREATE ()")).exit).toBe(0);
    const { bytes } = await ctl(token, "snapshot", "save", "-");
    writeFileSync(at("saved.gz"), gzipSync(bytes));
    for (const [file, input] of [
      ["-", bytes],
      ["-", gzipSync(bytes)],
      [at("saved.gz"), ""],
    ] as const) {
      expect((await run(["snapshot", "info", file], {}, input)).out).toMatch(/^valid +yes$/m);
      const args = ["snapshot", "restore", file, "--data-dir", at("piped"), "--force"];
      expect(await run(args, {}, input)).toMatchObject({ exit: 0, err: "" });
    }
    const info = async (input: Buffer) => (await run(["snapshot", "info", "-"], {}, input)).err;
    expect(await info(gzipSync(bytes).subarray(0, 200))).toContain(
      "gzip stream is corrupt or truncated",
    );
    expect(await info(Buffer.from("28b52ffd0000", "hex"))).toContain("compressed with zstd");
    expect(await info(Buffer.alloc(0))).toContain("truncated");
  });
});
