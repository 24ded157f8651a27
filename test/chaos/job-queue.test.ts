import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { loopbackAddresses, nodeEnvironment } from "../../cmd/testing/launcher/index.ts";
import { ConsoleBrowser, sees } from "../harness/browser.ts";
import { type Environment, FAST_RECONNECT } from "../harness/embedded-cluster.ts";
import { ROOT } from "../harness/nornicd.ts";
import { runNode } from "../harness/run-program.ts";
import { untilSucceeds } from "../harness/until.ts";

const app = mkdtempSync(path.join(tmpdir(), "job-queue-"));
const installed = path.join(app, "node_modules/nornic-replication");

/** Unpacks the package. Its dependencies are the checkout's, which spares a compilation. */
beforeAll(() => {
  const pack = ["pack", "--json", "--ignore-scripts", "--pack-destination", app];
  const [{ filename }] = Object.values(
    JSON.parse(execFileSync("npm", pack, { cwd: ROOT, encoding: "utf8" })),
  );
  mkdirSync(installed, { recursive: true });
  execFileSync("tar", ["xf", path.join(app, filename), "--strip-components=1", "-C", installed]);
  const { dependencies } = JSON.parse(readFileSync(path.join(installed, "package.json"), "utf8"));
  for (const name of Object.keys(dependencies)) {
    symlinkSync(path.join(ROOT, "node_modules", name), path.join(app, "node_modules", name));
  }
  cpSync(path.join(installed, "examples/job-queue"), app, { recursive: true });
});
afterAll(() => rmSync(app, { recursive: true, force: true }));

// biome-ignore lint/suspicious/noExplicitAny: tests inspect responses field by field
type Json = any;

class Process {
  readonly id: string;
  readonly env: Environment;
  /** What the watcher printed, for each start. */
  readonly streams: Json[][] = [];
  child!: ChildProcess;
  #exited: Promise<unknown> | undefined;

  constructor(id: string, env: Environment) {
    this.id = id;
    this.env = env;
    onTestFinished(() => this.stop("SIGKILL"));
  }

  spawn(...args: string[]) {
    this.child = spawn(process.execPath, args, {
      cwd: app,
      env: this.env,
      stdio: ["ignore", "pipe", "inherit"],
    });
    this.#exited = once(this.child, "close");
    return createInterface({ input: this.child.stdout! });
  }

  start(version: number) {
    const events: Json[] = [];
    this.streams.push(events);
    this.spawn("server.mjs", `${version}`).on("line", (line) => events.push(JSON.parse(line)));
  }

  async stop(signal: NodeJS.Signals) {
    this.child?.kill(signal);
    await this.#exited;
  }

  admin(route: string) {
    return fetch(`http://${this.env.NORNICDB_ADMIN_ADDR}${route}`, {
      signal: AbortSignal.timeout(2_000),
    });
  }

  async call(init: RequestInit = {}): Promise<Json> {
    const signal = AbortSignal.timeout(3_000);
    return (await fetch(`http://127.0.0.1:${this.env.PORT}`, { ...init, signal })).json();
  }
}

const wait = <T>(what: string, probe: () => Promise<T | undefined | false>) =>
  untilSucceeds(what, probe, 2_400);

it.each(["raft", "ha_standby"] as const)(
  "%s: the job queue is upgraded under load and kills, then restored to a point in time",
  async (mode) => {
    const ids = mode === "raft" ? ["a", "b", "c"] : ["a", "b"];
    const names = [...ids, "w", "restored"].flatMap((id) => [id, `${id}-http`, `${id}-admin`]);
    const addresses = await loopbackAddresses(names);
    const address = (id: string) => addresses.get(id)!;
    const home = path.join(app, mode);
    const backup = `file://${home}/backup`;
    mkdirSync(`${home}/backup`, { recursive: true });
    const topology = {
      mode,
      voters: ids,
      members: ids,
      witness: mode === "raft" ? undefined : "w",
    };
    const envOf = (id: string) => nodeEnvironment(topology, id, path.join(home, id), address);
    const portsOf = (id: string) => ({
      PORT: address(`${id}-http`).split(":")[1]!,
      NORNICDB_ADMIN_ADDR: address(`${id}-admin`),
    });
    const pair = {
      ...FAST_RECONNECT,
      NORNICDB_CLUSTER_HA_HEARTBEAT_MS: "200",
      NORNICDB_CLUSTER_HA_SYNC_MODE: "sync",
      NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT: "3s",
      NORNICDB_CLUSTER_HA_LEASE_TTL: "2500ms",
    };
    const settings = {
      NORNICDB_BACKUP_URL: backup,
      NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD: "200",
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "2s",
      ...(mode === "ha_standby" && pair),
    };
    if (mode === "ha_standby") {
      new Process("w", { ...envOf("w"), NORNICDB_HTTP_ADDR: address("w-http") }).spawn(
        `${installed}/dist/cmd/nornicd/main.js`,
      );
    }
    const nodes = ids.map((id) => new Process(id, { ...envOf(id), ...portsOf(id), ...settings }));
    const leaderAmong = (some: Process[]) =>
      wait("a leader is elected", async () => {
        for (const node of some) {
          const health: Json = await (await node.admin("/health")).json();
          if (["leader", "primary"].includes(health.replication.role)) return node;
        }
        return undefined;
      });

    let turn = 0;
    const send = (command: object) => {
      const init = {
        method: "POST",
        body: JSON.stringify(command),
        headers: { "idempotency-key": randomUUID() },
      };
      return wait("a command has an outcome", async () => {
        const response = await nodes[turn++ % nodes.length]!.call(init);
        return (response.code === undefined || response.code === "CONFLICT") && response;
      });
    };
    const added: { id: string; index: number }[] = [];
    const completed: typeof added = [];
    const attempts = new Set<number | undefined>();
    let isAdding = true;
    const produce = async () => {
      for (; isAdding; await sleep(20)) {
        const id = `job-${added.length}`;
        added.push({ id, index: (await send({ op: "add", id })).index });
      }
    };
    let isWorking = true;
    const work = async () => {
      for (let taken = 0; isWorking; await sleep(20)) {
        const { result: job } = await send({ op: "take", leaseMs: 1_500 });
        // Every fifth job is abandoned, so that only the leader's timer can return it.
        if (job === null || ++taken % 5 === 0) continue;
        attempts.add(job.attempt);
        const { index } = await send({ op: "complete", id: job.id, lease: job.lease });
        if (index !== undefined) completed.push({ id: job.id, index });
      }
    };
    const progress = async () => {
      for (const node of nodes)
        await wait(`${node.id} is ready`, async () => (await node.admin("/readyz")).ok);
      const target = completed.length + 40;
      await wait("jobs are completed", async () => completed.length >= target);
    };
    onTestFinished(() => {
      isAdding = false;
      isWorking = false;
    });

    for (const node of nodes) node.start(1);
    const producer = produce();
    const workers = Promise.all([work(), work(), work()]);
    for (const [at, node] of nodes.entries()) {
      await progress();
      const leader = await leaderAmong(nodes);
      await leader.stop("SIGKILL");
      await leaderAmong(nodes.filter((other) => other !== leader));
      leader.start(nodes.indexOf(leader) < at ? 2 : 1);
      await progress();
      expect([...attempts]).toEqual([undefined]);
      await node.stop(at === 0 ? "SIGTERM" : "SIGKILL");
      node.start(2);
    }
    await wait("a second attempt runs under version 2", async () => attempts.has(2));
    await progress();
    const suspended = await leaderAmong(nodes);
    suspended.child.kill("SIGSTOP");
    await leaderAmong(nodes.filter((node) => node !== suspended));
    await sleep(3_000);
    suspended.child.kill("SIGCONT");
    await progress();
    isAdding = false;
    await producer;
    await wait("every job is completed", async () => completed.length >= added.length);
    isWorking = false;
    await workers;

    const idsOf = (jobs: typeof added, upTo = Infinity) =>
      jobs
        .filter(({ index }) => index <= upTo)
        .map(({ id }) => id)
        .sort();
    expect(idsOf(completed)).toEqual(idsOf(added));
    const events = nodes
      .flatMap(({ streams }) => streams.flat())
      .filter(({ kind }) => kind === "command");
    const timers = events.filter(({ command }) => command.op === "expire");
    const terms = new Set(timers.map(({ term }) => term));
    expect(terms.size).toBeGreaterThan(2);
    expect(new Set(timers.map(({ term, command }) => `${term} ${command.by}`)).size).toBe(
      terms.size,
    );
    const times = events
      .sort((one, other) => one.index - other.index)
      .map(({ timestampMs }) => timestampMs);
    expect(times).toEqual(times.toSorted((one, other) => one - other));
    for (const node of nodes) {
      const watched = () => {
        let done: string[] = [];
        for (const { kind, state, command } of node.streams.at(-1)!) {
          if (kind === "reset") done = [...state.done];
          else if (command.op === "complete") done.push(command.id);
        }
        return done;
      };
      await expect.poll(() => watched().sort(), { timeout: 30_000 }).toEqual(idsOf(added));
      expect(await node.call()).toEqual({ version: 2, waiting: [], leased: [], done: watched() });
    }

    const browser = await ConsoleBrowser.launch();
    onTestFinished(() => browser.close());
    const page = await browser.open(`http://${suspended.env.NORNICDB_ADMIN_ADDR}/#cluster`);
    await sees(page, `${ids.length} of ${ids.length} healthy`);
    await sees(page, mode === "raft" ? "follower" : "standby");
    expect(browser.incidents).toEqual([]);
    for (const node of nodes) await node.stop("SIGTERM");

    // One point under each version.
    for (const { index } of [added[30]!, added.at(-10)!]) {
      const timeMs = events.findLast((event) => event.index <= index).timestampMs;
      const upTo = events.findLast((event) => event.timestampMs <= timeMs).index;
      const dataDir = path.join(home, `restored-${index}`);
      const args = [
        "restore",
        "--from",
        backup,
        "--at",
        new Date(timeMs).toISOString(),
        "--data-dir",
        dataDir,
      ];
      expect(await runNode([`${installed}/dist/cmd/nornicctl/main.js`, ...args])).toMatchObject({
        code: 0,
      });
      const restored = new Process("restored", {
        NORNICDB_DATA_DIR: dataDir,
        ...portsOf("restored"),
      });
      restored.start(2);
      const { waiting, leased, done } = await wait("the restored node responds", () =>
        restored.call(),
      );
      expect(done.sort()).toEqual(idsOf(completed, upTo));
      expect([...waiting, ...leased, ...done].sort()).toEqual(idsOf(added, upTo));
      await restored.stop("SIGTERM");
    }
  },
);
