/** Listed files under `run`, where mounts, restarts or several members decide the outcome. */

import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  cpSync,
  linkSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import path from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { clusterEnvironments, type EmbeddedMode } from "../../harness/embedded-cluster.ts";
import { memoryVolume, mountAt } from "../../harness/faults/volumes.ts";
import { NORNICCTL } from "../../harness/nornicd.ts";
import { requires } from "../../harness/prerequisites.ts";
import { activeFirst, Scripted } from "../../harness/scripted.ts";
import { Server, servingFirst } from "../../harness/served.ts";
import { POLLS } from "../../harness/supervised.ts";
import { until } from "../../harness/until.ts";
import { repeated, repetition } from "../../support/lane-sampling.ts";
import { scratchDirectory } from "../../support/sqlite/cluster.ts";

const MODES = repeated<EmbeddedMode[]>(["standalone"], ["standalone", "raft"]);

const startAll = (members: readonly Scripted[]) => activeFirst(members.map((one) => one.start()));

/** Code for the application: writes the files, and commits. */
const store = (texts: Record<string, string>) =>
  `for (const [name, text] of Object.entries(${JSON.stringify(texts)})) {
    fs.mkdirSync(require("path").dirname("files/" + name), { recursive: true });
    fs.writeFileSync("files/" + name, text);
  } commit()`;

async function expectOnAll(members: readonly Scripted[], texts: object, directory = "files") {
  for (const member of members) await expect.poll(() => member.texts(directory)).toEqual(texts);
}

/** Kills the active member, and returns one whose instance has only what the log had. */
async function failOver([active, ...others]: readonly Scripted[]): Promise<Scripted> {
  await active.kill();
  if (others.length > 0) return (await activeFirst(others))[0];
  rmSync(active.at("files"), { recursive: true, force: true });
  return (await startAll([active]))[0];
}

async function doctor(member: Scripted): Promise<string> {
  const program = member.node([NORNICCTL, "doctor"]);
  await program.exited;
  return program.lines.join("\n");
}

function mountVolume(directory: string): () => void {
  mkdirSync(directory, { recursive: true });
  const unmount = mountAt(directory, "-t", "tmpfs", "-o", "size=16m", "tmpfs");
  onTestFinished(unmount);
  return unmount;
}

function replaceByLink(directory: string): void {
  const moved = path.join(scratchDirectory(), "moved");
  renameSync(directory, moved);
  symlinkSync(moved, directory);
}

describe("a fault of a volume deletes nothing", requires("namespaces"), () => {
  /** Each prepares a member before its start, and returns the fault. */
  const FAULTS: Record<string, (member: Scripted) => () => void> = {
    "a volume below the listed directory is unmounted": (member) =>
      mountVolume(member.at("files/media")),
    "an empty volume replaces the listed one": (member) => {
      const unmount = mountVolume(member.at("files"));
      return () => {
        unmount();
        mountVolume(member.at("files"));
      };
    },
    "a link replaces a directory": (member) => () => replaceByLink(member.at("files/media")),
  };

  for (const [at, [title, prepare]] of Object.entries(FAULTS).entries())
    it(title, repetition(at > 0), async () => {
      const members = await Scripted.create("raft");
      const faults = new Map(members.map((one) => [one, prepare(one)]));
      const [leader, ...others] = await startAll(members);
      await leader.evaluate(store({ "media/old": "old" }));
      await expectOnAll(others, { "media/old": "old" });
      faults.get(leader)?.();
      const { error } = await leader.attempt(store({ "media/new": "new" }));
      expect(await doctor(leader)).toMatch(/the application was ended: \S*files/);
      // A planned stop scans the disk.
      await leader.current.signal("SIGTERM");
      const [successor] = await activeFirst(others);
      const texts = successor.texts();
      expect(texts).toMatchObject({ "media/old": "old", ...(!error && { "media/new": "new" }) });
      await expectOnAll(others, texts);
    });

  it("a link replaces a directory of a stopped node", repetition(), async () => {
    const [node] = await startAll(await Scripted.create("standalone"));
    await node.evaluate(store({ "media/old": "old" }));
    await node.stop();
    replaceByLink(node.at("files/media"));
    for (let starts = 0; starts < 2; starts += 1) {
      const { current } = node.start();
      const hasDecided = async () => node.isActive || current.err.includes("files/media");
      await until("it has started the instance, or reports the link", hasDecided, POLLS);
      await current.signal("SIGTERM");
    }
    expect((await failOver([node])).texts()).toEqual({ "media/old": "old" });
  });
});

it("a rename needs no space", requires("namespaces"), async () => {
  const volume = memoryVolume(200);
  onTestFinished(() => volume.destroy());
  const settings = { NORNICDB_DATA_DIR: `${volume.directory}/node` };
  const [node] = await startAll(await Scripted.create("standalone", settings));
  await node.evaluate(`sh("mkdir -p files; head -c 10000000 /dev/urandom > files/a"); commit()`);
  const content = readFileSync(node.at("files/a"));
  const { bavail, bsize } = statfsSync(volume.directory);
  // Above the reserve, this leaves less than a second copy would need.
  execFileSync("fallocate", ["-l", `${bavail * bsize - 39e6}`, `${volume.directory}/filler`]);
  await node.evaluate(`fs.renameSync("files/a", "files/b"); commit()`);
  await failOver([node]);
  expect(Object.keys(node.texts())).toEqual(["b"]);
  expect(readFileSync(node.at("files/b")).equals(content)).toBe(true);
});

it(
  "without an inotify instance, a commit waits for its file, and the problem names that limit",
  requires("namespaces"),
  async () => {
    const [node] = await Scripted.create("standalone");
    // The limit belongs to the new user namespace.
    const script = 'echo 0 > /proc/sys/user/max_inotify_instances && exec "$@"';
    (node.wrapper as string[]).push("unshare", "--map-root-user", "sh", "-c", script, "sh");
    await startAll([node]);
    await node.evaluate(store({ a: "a" }));
    expect(await node.ctl("files", "list")).toContain("files/a");
    expect(await doctor(node)).toMatch(/raise fs\.inotify\.max_user_instances/);
  },
);

describe.each(MODES)("%s", requires("linux"), (mode) => {
  it("a listed directory that the application removes and creates again is replicated", async () => {
    const members = await startAll(await Scripted.create(mode));
    const [leader] = members;
    await leader.evaluate(store({ "a/old": "old" }));
    await leader.evaluate(`fs.rmSync("files", { recursive: true }); ${store({ "a/new": "new" })}`);
    await expectOnAll(members, { "a/new": "new" });
    await leader.stop();
    leader.start();
    const restarted = await activeFirst(members);
    expect(await restarted[0].setAside()).toEqual({});
    expect((await failOver(restarted)).texts()).toEqual({ "a/new": "new" });
  });

  it("a list that is widened and then reverted keeps the newest files", async () => {
    const members = await Scripted.create(mode, { NORNICDB_FILES: "files/up" });
    const rollTo = async (list: string): Promise<Scripted> => {
      for (const member of (await activeFirst(members)).toReversed()) {
        await member.stop();
        Object.assign(member.settings, { NORNICDB_FILES: list });
        member.start();
        if (members.length > 1) await member.ctl("wait");
      }
      return (await activeFirst(members))[0];
    };
    const [first] = await startAll(members);
    await first.evaluate(store({ "up/changed": "1", "up/deleted": "1" }));
    const second = await rollTo("files");
    const changes = store({ "up/changed": "2", "up/added": "2", beside: "2" });
    await second.evaluate(`fs.rmSync("files/up/deleted"); ${changes}`);
    await rollTo("files/up");
    await expectOnAll(members, { changed: "2", added: "2" }, "files/up");
    for (const member of members) expect(await member.setAside()).toEqual({});
  });

  it("a commit waits for a file of 33 MiB", repetition(), async () => {
    const members = await startAll(await Scripted.create(mode));
    const upload = "mkdir -p files; head -c 33M /dev/urandom > files/large; sha1sum files/large";
    const hash = await members[0].evaluate(`const hash = sh("${upload}"); commit(); hash`);
    expect(await (await failOver(members)).evaluate(`sh("sha1sum files/large")`)).toBe(hash);
  });

  it.for([
    ["is past the limit", "truncate -s 5G files/defect", "files/defect"],
    ["has a name that is not UTF-8", `touch "$(printf 'files/defect\\351')"`, "files/defect"],
  ])("no commit follows a file that %s, and the next instance has the last cut", async (row) => {
    const [, command, name] = row;
    const members = await startAll(await Scripted.create(mode));
    const [leader] = members;
    await leader.evaluate(store({ kept: "kept" }));
    const { pid } = leader.instance;
    const merge = JSON.stringify(`${command}; rm files/kept`);
    const outcome = await leader.attempt(`sh(${merge}); commit("orphan")`);
    expect(outcome).toHaveProperty("error");
    await leader.current.prints(name);
    await until("it has restarted", async () => leader.instance.pid !== pid, POLLS);
    expect(leader.current.err).not.toContain("[application_unreplicated]");
    await leader.evaluate(`commit("after")`);
    const successor = await failOver(members);
    expect(await successor.evaluate("rows()")).toEqual(["after"]);
    expect(successor.texts()).toEqual({ kept: "kept" });
  });
});

it(
  "mounted files stop no successor, and a planned move finds the changes without an event",
  requires("namespaces", "python"),
  async () => {
    const members = await Scripted.create("raft", { NORNICDB_LOCAL_FILES: "mounted" });
    for (const [at, member] of members.entries()) {
      for (const [name, options] of Object.entries({ fixed: "bind,ro", edited: "bind" })) {
        member.write(`mounted/${name}`, "first");
        utimesSync(member.at(`mounted/${name}`), 1e9 + at, 1e9 + at);
        member.write(`files/${name}`, "");
        const source = member.at(`mounted/${name}`);
        onTestFinished(mountAt(member.at(`files/${name}`), "-o", options, source));
      }
    }
    const [leader, ...others] = await startAll(members);
    await leader.evaluate(store({ mapped: "first", linked: "first" }));
    linkSync(leader.at("files/linked"), leader.at("mounted/link"));
    const map = `import mmap; f = open('files/mapped', 'r+b'); mmap.mmap(f.fileno(), 0)[:] = b'later'`;
    await leader.evaluate(`sh(${JSON.stringify(`python3 -c "${map}"`)}); commit()`);
    await leader.evaluate(store({ edited: "later" }));
    leader.write("mounted/link", "later");
    await leader.ctl("step-down");
    const expected = { fixed: "first", edited: "later", mapped: "later", linked: "later" };
    const moved = await activeFirst(others);
    expect(moved[0].texts()).toEqual(expected);
    expect((await failOver([...moved, leader])).texts()).toEqual(expected);
  },
);

it(
  "FS-9 the super-journal of two listed databases is no unlisted write",
  requires("linux"),
  async () => {
    const application = `const db = require("better-sqlite3")("a.db");
    db.exec("ATTACH 'b.db' AS b; CREATE TABLE IF NOT EXISTS t (n); CREATE TABLE IF NOT EXISTS b.u (n)");
    require("http").createServer((_, response) => {
      db.exec("BEGIN; INSERT INTO t VALUES (1); INSERT INTO u VALUES (1); COMMIT");
      response.end(db.prepare("SELECT (SELECT count(*) FROM t), count(*) FROM u").raw().get().join());
    }).listen(process.env.PORT, "127.0.0.1");`;
    const servers: Server[] = [];
    for (const settings of await clusterEnvironments("raft", { NORNICDB_FILES: "a.db,b.db" }))
      servers.push(await Server.create(settings, { "app.cjs": application }));
    for (const server of servers) server.run(["node", "app.cjs"]);
    const commit = async (server: Server) => (await server.request("/")).text();
    const [leader, ...others] = await servingFirst(servers);
    expect([await commit(leader), await commit(leader)]).toEqual(["1,1", "2,2"]);
    await leader.current.signal("SIGKILL");
    expect(await commit((await servingFirst(others))[0])).toBe("3,3");
  },
);

describe("a start after an unclean end", requires("linux"), () => {
  const LOGGED = { changed: "logged", deleted: "logged" };
  const UNLOGGED = { changed: "unlogged", added: "unlogged" };
  const OPEN_QUEUE = `globalThis.queue = require("better-sqlite3")("queue/db")`;

  /** Leaves a database whose row is only in its WAL file, and changes that the log lacks. */
  async function crash(mode: EmbeddedMode): Promise<Scripted[]> {
    const members = await startAll(await Scripted.create(mode, { NORNICDB_FILES: "files,queue" }));
    const [leader] = members;
    await leader.evaluate(`fs.mkdirSync("queue", { recursive: true }); ${OPEN_QUEUE};
      queue.exec("PRAGMA journal_mode = WAL; CREATE TABLE jobs AS SELECT 1 AS n"); ${store(LOGGED)}`);
    await leader.kill();
    rmSync(leader.at("files/deleted"));
    for (const [name, text] of Object.entries(UNLOGGED)) leader.write(`files/${name}`, text);
    return members;
  }

  async function expectStart(member: Scripted, texts: object, setAside: object): Promise<void> {
    await activeFirst([member]);
    expect(member.texts()).toEqual(texts);
    const jobs = `${OPEN_QUEUE}; queue.prepare("SELECT n FROM jobs").pluck().all()`;
    expect(await member.evaluate(jobs)).toEqual([1]);
    expect(await member.setAside()).toEqual(setAside);
  }

  const SET_ASIDE = { "files/changed": "unlogged", "files/added": "unlogged" };

  it("continues with the disk of the member that ran the last instance", async () => {
    const [node] = await crash("standalone");
    await expectStart(node.start(), UNLOGGED, {});
    await node.evaluate("commit()");
    expect((await failOver([node])).texts()).toEqual(UNLOGGED);
  });

  it("takes the log in another boot", requires("namespaces"), async () => {
    const [node] = await crash("standalone");
    writeFileSync(node.at("boot_id"), `${randomUUID()}\n`);
    const script = 'mount --bind boot_id /proc/sys/kernel/random/boot_id && exec "$@"';
    (node.wrapper as string[]).push("unshare", "--mount", "sh", "-c", script, "sh");
    await expectStart(node.start(), LOGGED, SET_ASIDE);
  });

  it("takes the log for all paths if one is another directory", repetition(), async () => {
    const [node] = await crash("standalone");
    renameSync(node.at("queue"), node.at("former"));
    cpSync(node.at("former"), node.at("queue"), { recursive: true });
    await expectStart(node.start(), LOGGED, SET_ASIDE);
  });

  it("takes the log if another member has run an instance since", repetition(), async () => {
    const [former, ...others] = await crash("raft");
    const [successor] = await activeFirst(others);
    await successor.evaluate(store({ later: "later" }));
    await former.start().ctl("wait");
    await former.ctl("transfer-leader", former.settings.NORNICDB_CLUSTER_NODE_ID);
    await expectStart(former, { ...LOGGED, later: "later" }, SET_ASIDE);
  });
});
