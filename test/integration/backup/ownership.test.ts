import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, expect, it, onTestFinished } from "vitest";
import { openReplicator } from "../../../pkg/api/open-replicator.ts";
import { NO_POSITION } from "../../../pkg/base/index.ts";
import { loadConfig } from "../../../pkg/config/index.ts";
import { restoreIfEmpty } from "../../../pkg/database/wiring/restore-if-empty.ts";
import { type FileSystem, silentLogger } from "../../../pkg/runtime/index.ts";
import { nodeFileSystem } from "../../../pkg/runtime/node/index.ts";
import { openSqliteStorage } from "../../../pkg/storage/index.ts";
import { nodeSystem } from "../../../pkg/wiring/node-system.ts";
import { backupStatus, untilArchived } from "../../harness/backup-rounds.ts";
import { directoryHashes } from "../../harness/directory-hashes.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { NORNICD, type Nornicd, startNornicd } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { untilOk } from "../../harness/readiness.ts";
import { unpackReleased } from "../../harness/released-files.ts";
import { until } from "../../harness/until.ts";
import { run } from "../../support/nornicctl.ts";

type Settings = Record<string, string>;
const folder = mkdtempSync(path.join(tmpdir(), "backup-ownership-"));
const at = (name: string) => path.join(folder, name);
const backupAt = (name: string) => ({ NORNICDB_BACKUP_URL: pathToFileURL(at(name)).href });
afterAll(() => rmSync(folder, { recursive: true }));

async function start(name: string, environment: Settings): Promise<Nornicd> {
  const node = await startNornicd({ dataDir: at(name), environment });
  onTestFinished(async () => void (await node.kill("SIGKILL")));
  return node;
}

async function put(node: Nornicd, id: string): Promise<void> {
  await untilOk(`${node.url}/leader`);
  const { status, text } = await httpRequest(`${node.url}/nodes/${id}`, "PUT", {});
  expect(status, text).toBeLessThan(300);
}

/** Runs a node for one write. */
async function writeOnce(name: string, id: string, environment: Settings) {
  const node = await start(name, environment);
  await put(node, id);
  await node.kill("SIGTERM");
}

async function ctl(args: readonly string[], environment: Settings = {}) {
  const { out, err } = await run([...args, "--json"], environment);
  expect(err).toBe("");
  return JSON.parse(out);
}

async function idsIn(dataDir: string): Promise<string> {
  const storage = await openSqliteStorage({ path: `${dataDir}/graph.db`, threads: "single" });
  const { items } = await storage.findNodes({ limit: 100 }, NO_POSITION);
  await storage.close();
  return items
    .map(({ id }) => id)
    .sort()
    .join("");
}

async function restored(environment: Settings, ...args: string[]): Promise<string> {
  const dataDir = mkdtempSync(at("restored-"));
  await ctl(["restore", "--data-dir", dataDir, ...args], environment);
  return idsIn(dataDir);
}

const untilFailing = (node: Nornicd) =>
  until("the backup fails", async () => (await backupStatus(node)).state === "failing", 1_200);

it("BK-8 another cluster leaves the backup untouched until the command that its status names", async () => {
  const backup = backupAt("owned");
  await writeOnce("owner", "a", backup);
  const before = directoryHashes(at("owned"));
  const cluster = { NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "other" };
  await writeOnce("other", "x", cluster);
  const other = await start("other", {
    ...backup,
    ...cluster,
    NORNICDB_BACKUP_RETENTION: "2s",
    NORNICDB_BACKUP_SNAPSHOT_INTERVAL: "1s",
  });
  await untilFailing(other);
  const status = () => run(["status", "--endpoint", other.url]);
  const { exit, out } = await status();
  expect([exit, directoryHashes(at("owned")), await restored(backup)]).toEqual([2, before, "a"]);
  expect(await run(["backup", "replace", "--with", "other"], backup)).toMatchObject({ exit: 1 });
  const { superseded } = await ctl(/backup replace .*/.exec(out)?.[0].split(" ") ?? []);
  await untilArchived(other);
  expect([(await status()).exit, await restored(backup)]).toEqual([0, "x"]);
  expect(await restored(backup, "--timeline", superseded.timeline)).toBe("a");
});

it("BK-9 snapshot files carry the history into a restored node, but not into a new cluster", async () => {
  const backup = backupAt("renamed");
  const directory = ["--data-dir", at("saved")];
  const current = async () => (await ctl(["backup", "list"], backup)).histories[0].history;
  const node = await start("saved", backup);
  await put(node, "a");
  const online = await ctl(["snapshot", "save", at("online"), "--endpoint", node.url]);
  await node.kill("SIGTERM");
  const offline = await ctl(["snapshot", "save", at("offline"), "--offline", ...directory]);
  expect(offline.manifest.history).toEqual(online.manifest.history);
  const id = await current();
  expect((await run(["snapshot", "info", at("online")])).out).toMatch(new RegExp(`history +${id}`));
  await ctl(["snapshot", "restore", at("online"), "--force", ...directory]);
  await writeOnce("saved", "b", backup);
  expect([await current(), await restored(backup)]).toEqual([id, "ab"]);
  await ctl([
    "snapshot",
    "restore",
    at("offline"),
    "--force",
    "--new-cluster",
    "new",
    ...directory,
  ]);
  await writeOnce("saved", "c", { ...backup, NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "new" });
  expect([(await current()) === id, await restored(backup)]).toEqual([false, "ac"]);
});

it("BK-12 an empty node restores its backup at start, or does not start", async () => {
  const env = { ...backupAt("automatic"), NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
  await writeOnce("first", "a", env);
  await writeOnce("second", "b", env);
  expect([await idsIn(at("second")), await restored(env)]).toEqual(["ab", "ab"]);
  const open = (name: string, more: Settings = {}) =>
    openReplicator({
      dataDir: at(name),
      env: { ...env, NORNICDB_CLUSTER_THREADS: "single", ...more },
    });
  await (await open("first")).close();
  expect(await idsIn(at("first"))).toBe("a");
  for (const [more, message] of [
    [{ NORNICDB_BACKUP_ENCRYPTION_KEY: "k".repeat(32) }, "is not encrypted"],
    [{ NORNICDB_CLUSTER_RAFT_CLUSTER_ID: "other" }, "belongs to cluster nornicdb"],
    [{ NORNICDB_CLUSTER_MODE: "multi_region" }, "NORNICDB_BACKUP_RESTORE_IF_EMPTY"],
  ] as const) {
    await expect(open("third", more)).rejects.toThrow(message);
    expect(existsSync(at("third/graph.db"))).toBe(false);
  }
  let renames = 0;
  for (let isDone = false; !isDone; renames += 1) {
    const name = `crashed-${renames}`;
    const { config } = loadConfig({ env: { ...env, NORNICDB_DATA_DIR: at(name) } });
    const system = { ...nodeSystem(), fileSystem: crashingAfter(renames) };
    const outcome = await restoreIfEmpty(config, silentLogger, system).catch(String);
    expect([undefined, "Error: crash"]).toContain(outcome);
    isDone = outcome === undefined;
    await (await open(name)).close();
    expect(await idsIn(at(name))).toBe("ab");
  }
  expect(renames).toBeGreaterThan(5);
});

it("BK-31 a graph that has run without writes is refused beside a backup too", async () => {
  const backup = backupAt("added");
  await writeOnce("writer", "a", backup);
  const open = (env: Settings) => openReplicator({ dataDir: at("unused"), env });
  const single = { NORNICDB_CLUSTER_THREADS: "single" };
  await (await open(single)).close();
  await expect(open({ ...single, ...backup })).rejects.toThrow("no new database was started");
});

it.for(["false", "true"])(
  "BK-19 BK-31 an empty node waits for a volume of /etc/fstab, and can be stopped (restore: %s)",
  requires("namespaces"),
  async (restores) => {
    const mount = mkdtempSync(at("mount point-"));
    const table = `${mount}.fstab`;
    writeFileSync(table, `# comment\ntmpfs ${mount.replace(" ", "\\040")} tmpfs nofail 0 0\n`);
    const script = `mount --bind "$0" /etc/fstab && exec "$@"`;
    const args = ["--mount", "sh", "-c", script, table, process.execPath, NORNICD];
    const env = {
      PATH: process.env.PATH,
      NORNICDB_DATA_DIR: `${mount}.data`,
      NORNICDB_HTTP_ADDR: "127.0.0.1:0",
      NORNICDB_BOLT_ENABLED: "false",
      NORNICDB_BACKUP_URL: pathToFileURL(mount).href,
      NORNICDB_BACKUP_RESTORE_IF_EMPTY: restores,
    };
    const node = spawn("unshare", args, { env });
    onTestFinished(() => void node.kill("SIGKILL"));
    let output = "";
    for (const stream of [node.stdout, node.stderr]) stream.on("data", (text) => (output += text));
    const prints = (text: string) => expect.poll(() => output, { timeout: 30_000 }).toContain(text);
    await prints(`nothing is mounted at ${mount}`);
    if (restores === "true") {
      execFileSync("nsenter", [`--mount=/proc/${node.pid}/ns/mnt`, "mount", mount]);
      await prints("listening");
    }
    node.kill("SIGTERM");
    expect(await once(node, "exit"), output).toEqual([0, null]);
    expect(readdirSync(mount)).toEqual([]);
  },
);

it("BK-27 nornicd exits with an error if its replacement would lack a write", async () => {
  const env = { ...backupAt("unwritable"), NORNICDB_BACKUP_RESTORE_IF_EMPTY: "true" };
  symlinkSync(mkdtempSync(at("volume-")), at("unwritable"));
  const node = await start("incomplete", env);
  await put(node, "a");
  await untilArchived(node);
  writeFileSync(at("no-directory"), "");
  renameSync(at("no-directory"), at("unwritable"));
  await put(node, "b");
  expect(await node.kill("SIGTERM")).toMatchObject({ code: 1 });
  expect(node.log()).toContain("its backup lacks acknowledged writes");
});

function crashingAfter(renames: number): FileSystem {
  const real = nodeFileSystem();
  let left = renames;
  const rename = (from: string, to: string): void => {
    left -= 1;
    if (left < 0) throw new Error("crash");
    real.rename(from, to);
  };
  return new Proxy(real, {
    get: (_, name: keyof FileSystem) => (name === "rename" ? rename : real[name]?.bind(real)),
  });
}

it("BK-8 a node of 20ce6cc continues its backup, also from its own snapshot file", async () => {
  // The release has written `a` in `node`, archived it in `backup`, and saved `old.snap`.
  unpackReleased("20ce6cc", "archived-node", at("old"));
  const backup = backupAt("old/backup");
  await expect(start("emptied", backup)).rejects.toThrow("no new database was started");
  await writeOnce("old/node", "b", backup);
  expect((await ctl(["backup", "list"], backup)).histories).toHaveLength(1);
  expect(await restored(backup)).toBe("ab");
  await ctl(["snapshot", "restore", at("old/old.snap"), "--force", "--data-dir", at("old/node")]);
  await writeOnce("old/node", "c", backup);
  expect(await restored(backup)).toBe("ac");
});
