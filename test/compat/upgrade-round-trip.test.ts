import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import {
  LocalCluster,
  loopbackAddresses,
  type Topology,
} from "../../cmd/testing/launcher/index.ts";
import {
  LEVEL_NEWEST,
  openRegionStorage,
  openSqliteStorage,
  type SqliteStorage,
} from "../../pkg/storage/index.ts";
import { httpRequest } from "../harness/http-request.ts";
import { NORNICCTL, NORNICD, spawnNode } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE, RELEASE_LEVELS } from "../harness/released-files.ts";
import { runNode } from "../harness/run-program.ts";
import { until } from "../harness/until.ts";
import { repeated } from "../support/lane-sampling.ts";
import { PLACEMENT } from "./mixed-cluster.ts";

const PATIENT = { timeout: 120_000, interval: 100 };
const WRITE_PAUSE_MS = repeated(200, 50);

interface Shape {
  readonly topology: Topology;
  /** The nodes that share a log. The backup of the first group is restored. */
  readonly groups: readonly (readonly string[])[];
}

const SHAPES: readonly Shape[] = [
  { topology: { mode: "standalone" }, groups: [["a"]] },
  { topology: { mode: "raft", voters: ["a", "b", "c"] }, groups: [["a", "b", "c"]] },
  { topology: { mode: "ha_standby", members: ["a", "b"], witness: "w" }, groups: [["a", "b"]] },
  {
    topology: { mode: "multi_region", regions: { eu: ["a", "b"], us: ["c"] } },
    groups: [["a", "b"], ["c"]],
  },
];

/** The errors that a client may get while a node restarts. */
const RESTART_CODES = [
  "SHUTTING_DOWN",
  "NO_LEADER",
  "NOT_LEADER",
  "NO_QUORUM",
  "COMMIT_UNKNOWN",
  "LAGGING",
];

/** @returns false if a restart interrupted the write; any other failure throws */
async function create(url: string | undefined, key: string): Promise<boolean> {
  if (url === undefined) return false;
  const body = { statement: "CREATE (:Written {key: $key})", parameters: { key } };
  const response = await httpRequest(`${url}/query`, "POST", body, {
    "idempotency-key": key,
  }).catch((error: unknown) => {
    // `fetch` reports a refused or closed connection as a TypeError.
    if (!(error instanceof TypeError)) throw error;
  });
  if (response?.status === 200) return true;
  if (response) expect(RESTART_CODES, response.text).toContain(response.body.code);
  return false;
}

/** Creates nodes through each server. An interrupted write is repeated under its request id. */
function startWriters(cluster: LocalCluster, ids: readonly string[]) {
  const acknowledged: string[] = [];
  const test = new AbortController();
  const ended = { signal: test.signal };
  let isRunning = true;
  const loops = ids.map(async (id) => {
    for (let n = 0; isRunning; n += 1) {
      const key = `${id}-${n}`;
      while (!(await create(cluster.find(id)?.url, key))) await sleep(WRITE_PAUSE_MS, null, ended);
      acknowledged.push(key);
      await sleep(WRITE_PAUSE_MS, null, ended);
    }
  });
  const finished = Promise.all(loops);
  finished.catch(() => {});
  onTestFinished(() => test.abort());
  return {
    acknowledged,
    async waitForEach(): Promise<void> {
      const from = acknowledged.length;
      const isWaiting = (id: string) =>
        acknowledged.slice(from).filter((key) => key.startsWith(id)).length < 2;
      await Promise.race([finished, expect.poll(() => ids.filter(isWaiting), PATIENT).toEqual([])]);
    },
    async stop(): Promise<string[]> {
      isRunning = false;
      await finished;
      return acknowledged.toSorted();
    },
  };
}

async function keysAt(url: string): Promise<string[]> {
  const statement = "MATCH (n:Written) RETURN n.key";
  const { body } = await httpRequest(`${url}/query?consistency=ONE`, "POST", { statement });
  return body.rows.flat().sort();
}

async function keysIn(store: SqliteStorage): Promise<string[]> {
  const at = await store.getWALPosition();
  const keys: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await store.findNodes({ label: "Written", limit: 1_000, cursor }, at);
    keys.push(...page.items.map(({ properties }) => String(properties.key)));
    cursor = page.cursor;
  } while (cursor !== undefined);
  return keys.sort();
}

it.for(SHAPES)(
  "UP-1 $topology.mode: an upgrade from the previous release, a downgrade and a finished upgrade keep every write and the backup",
  { ...requires("history"), timeout: 900_000 },
  async ({ topology, groups }) => {
    const releasedLevel = RELEASE_LEVELS[PREVIOUS_RELEASE];
    const released = await buildReleased();
    const directory = mkdtempSync(path.join(tmpdir(), "upgrade-"));
    const ids = groups.flat();
    const processes = topology.mode === "ha_standby" ? ["w", ...ids] : ids;
    const backup = `file://${directory}/backup`;
    const cluster = new LocalCluster({
      topology,
      addresses: await loopbackAddresses(processes),
      directory,
      environment: (id) => (id === "w" ? {} : { ...PLACEMENT, NORNICDB_BACKUP_URL: backup }),
      process: { program: NORNICD },
      spawn: spawnNode,
    });
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail")
        for (const id of processes)
          process.stderr.write(`${id}:\n${cluster.log(id).slice(-4_000)}`);
      await cluster.destroy();
    });
    const get = async (id: string, route: string) =>
      (await httpRequest(`${cluster.node(id).url}${route}`)).body;
    const reachLevel = async (level: number) => {
      for (const id of ids)
        await expect.poll(() => get(id, "/admin/upgrade"), PATIENT).toMatchObject({ level });
    };
    const becomeHealthy = async () => {
      for (const id of ids)
        await expect
          .poll(async () => {
            const { status, replication } = await get(id, "/health");
            return (
              (status === "ok" && (replication.role !== "standby" || replication.in_sync)) ||
              replication
            );
          }, PATIENT)
          .toBe(true);
    };
    /** @returns the index that the backup of the group has reached */
    const archive = async (group: readonly string[] = groups[0] ?? []): Promise<number> => {
      const health = async () => {
        const leader = await until("a node leads", () => cluster.findLeader(group));
        return (await get(leader, "/health")).replication;
      };
      const index: number = (await health()).applied_index;
      await expect
        .poll(async () => (await health()).backup.archived_index, PATIENT)
        .toBeGreaterThanOrEqual(index);
      return index;
    };
    const isRegion = topology.mode === "multi_region";
    const from = ["--from", isRegion ? `${backup}/eu` : backup];
    const succeed = async (...args: string[]): Promise<string> => {
      const { code, out, err } = await runNode(args);
      expect(code, out + err).toBe(0);
      return out;
    };

    await Promise.all(processes.map((id) => cluster.launch(id, { program: released })));
    await reachLevel(releasedLevel);
    await becomeHealthy();
    const writers = startWriters(cluster, ids);
    await writers.waitForEach();
    const earlyKeys = writers.acknowledged.filter((key) => key.startsWith("a"));
    const earlyIndex = await archive();

    const rollTo = async (program: string, replaced: readonly string[]) => {
      for (const id of replaced) {
        expect(await cluster.kill(id, "SIGTERM")).toBe(0);
        await cluster.launch(id, { program });
        await writers.waitForEach();
        await becomeHealthy();
      }
      for (const group of groups) await archive(group);
      await reachLevel(releasedLevel);
    };
    // The nodes of a pair store different state, whereas the members of a Raft group are alike.
    const downgraded = topology.mode === "ha_standby" ? processes : repeated(["a"], processes);
    await rollTo(NORNICD, processes);
    await rollTo(released, downgraded);
    await succeed(released.replace(/nornicd(?=.main)/, "nornicctl"), "backup", "verify", ...from);
    await rollTo(NORNICD, downgraded);
    await succeed(NORNICCTL, "--endpoint", cluster.node("a").url, "upgrade", "finish");
    await reachLevel(LEVEL_NEWEST);
    await writers.waitForEach();

    if (releasedLevel < LEVEL_NEWEST) {
      await cluster.kill("a", "SIGTERM");
      await expect(cluster.launch("a", { program: released })).rejects.toThrow(
        /format \d|newer version/,
      );
      await cluster.launch("a");
      await writers.waitForEach();
    }
    const keys = await writers.stop();
    for (const id of ids)
      await expect.poll(() => keysAt(cluster.node(id).url), PATIENT).toEqual(keys);
    await becomeHealthy();
    if (ids.length > 1) {
      const { body } = await httpRequest(`${cluster.node("a").url}/admin/verify`, "POST");
      expect(body, JSON.stringify(body)).toMatchObject({ equal: true });
    }
    for (const group of groups) await archive(group);
    await cluster.stopAll("SIGTERM");

    // One history reaches from the entries of the release to the last write.
    await succeed(NORNICCTL, "backup", "verify", ...from);
    const restore = async (name: string, ...target: string[]): Promise<string[]> => {
      const dataDir = path.join(directory, name);
      await succeed(NORNICCTL, "restore", ...from, "--data-dir", dataDir, ...target);
      const options = { path: path.join(dataDir, "graph.db"), threads: "single" } as const;
      const store = await (isRegion ? openRegionStorage(options) : openSqliteStorage(options));
      try {
        return await keysIn(store);
      } finally {
        await store.close();
      }
    };
    expect(await restore("latest")).toEqual(keys);
    const early = await restore("early", "--position", String(earlyIndex));
    expect(early).toEqual(expect.arrayContaining(earlyKeys));
    expect(early.length).toBeLessThan(keys.length);
  },
);
