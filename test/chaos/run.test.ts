import { once } from "node:events";
import { get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { clusterEnvironments } from "../harness/embedded-cluster.ts";
import { requires } from "../harness/prerequisites.ts";
import { SERVER, Server, servingFirst } from "../harness/served.ts";
import { checkLedger, isRunning, LEDGER, type Machine, nextWriter } from "../harness/supervised.ts";
import { until } from "../harness/until.ts";
import { checkUploads, UPLOADS } from "../harness/uploads.ts";
import { LAYOUTS, labMachines } from "./support/lab-machines.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 3);
const MINUTES = Number(process.env.CHAOS_MINUTES ?? 10);
const MIGRATION_SECONDS = Number(process.env.CHAOS_MIGRATION_SECONDS ?? 180);
/** The default timeouts of `run`, unless this names a shorter one for a quick trial. */
const HANG = process.env.CHAOS_HANG_TIMEOUT
  ? ["--hang-timeout", process.env.CHAOS_HANG_TIMEOUT]
  : [];
/** From a kill to the first write of the successor, without the application's own start. */
const FAILOVER_MS = 5_000;

async function deploy(mode: string, settings = {}, files = {}) {
  const { machines, healthy, isolate } = await labMachines(mode, settings, files);
  for (const machine of machines) machine.run(LEDGER);
  /** Waits until the deployment survives a failure, and returns the active machine. */
  const settled = async (): Promise<Machine> => {
    await nextWriter(machines);
    await healthy();
    return nextWriter(machines);
  };
  return { machines, settled, isolate };
}

type Deployment = Awaited<ReturnType<typeof deploy>>;

/**
 * Each starts a fault on the active machine, and returns the function that ends it. In a pair, every
 * role lost within a minute delays that node's next takeover from a silent primary (HA-31), so only
 * the pause after a kill has a bound.
 */
const FAULTS: Record<string, (deployment: Deployment, active: Machine) => () => unknown> = {
  kill(_deployment, active) {
    const { pid } = active.instance;
    active.current.child.kill("SIGKILL");
    process.kill(pid, "SIGKILL");
    return () => active.run(LEDGER);
  },
  suspension(_deployment, active) {
    const signal = (name: NodeJS.Signals) => {
      process.kill(active.instance.pid, name);
      active.current.child.kill(name);
    };
    signal("SIGSTOP");
    return () => signal("SIGCONT");
  },
  partition: ({ isolate }, active) => isolate(active),
};

describe.each(Object.keys(LAYOUTS))("%s", requires("namespaces"), (mode) => {
  it.for([
    ["write", { settings: {}, files: {} }],
    ["row's file", UPLOADS],
  ])(
    "one instance serves through crashes and machine faults, and no %s is lost",
    async ([, workload]) => {
      const deployment = await deploy(mode, workload.settings, workload.files);
      const { machines, settled } = deployment;
      const crashed = await settled();
      const first = crashed.instance.pid;
      process.kill(first, "SIGKILL");
      await until("the command has restarted", async () => crashed.instance.pid !== first);
      expect(await settled()).toBe(crashed);
      const pauses: Record<string, number[]> = {};
      for (let round = 0; round < ROUNDS && machines.length > 1; round += 1) {
        for (const [name, inject] of Object.entries(FAULTS)) {
          const active = await settled();
          const { pid } = active.instance;
          const startMs = performance.now();
          const heal = inject(deployment, active);
          const successor = await nextWriter(machines.filter((one) => one !== active));
          const pauseMs = Math.round(performance.now() - startMs - successor.instance.startMs);
          pauses[name] = [...(pauses[name] ?? []), pauseMs];
          heal();
          await until("the former instance has ended", async () => !isRunning(pid));
        }
      }
      if (machines.length === 1) await FAULTS.kill(deployment, crashed)();
      await checkUploads(machines, await settled());
      console.log(
        `${mode}: pauses in ms without the application's start: ${JSON.stringify(pauses)}`,
      );
      expect(Math.max(0, ...(pauses.kill ?? []))).toBeLessThan(FAILOVER_MS);
    },
  );
});

it.for(["raft", "ha_standby"])(
  "a saturating load restarts no instance: %s",
  requires("namespaces"),
  async (mode) => {
    const { machines, settled } = await deploy(mode, { PAUSE_MS: "0" });
    const active = await settled();
    const starts = () => machines.map(({ current }) => current.printed("started"));
    const before = starts();
    // One synchronous writer waits for each commit, so further writers fill the leader's queue.
    const script = `const db = require("better-sqlite3")("app.db", { timeout: 60000 });
      db.exec("CREATE TABLE IF NOT EXISTS load (n INTEGER PRIMARY KEY, v)");
      const write = db.prepare("INSERT OR REPLACE INTO load VALUES (?, randomblob(4000))");
      const read = db.prepare("SELECT sum(length(v)) FROM load").pluck();
      for (let n = 0; ; n += 1) { write.run(n % 1000); if (n % 10 === 0) read.get(); }`;
    const writers = [...machines, active, active].map((one) => one.once(["node", "-e", script]));
    await sleep(MINUTES * 60_000);
    expect(writers.map(({ child, err }) => child.exitCode ?? err)).toEqual(writers.map(() => ""));
    await Promise.all(writers.map((one) => one.signal("SIGKILL")));
    expect(starts()).toEqual(before);
    expect(await nextWriter(machines)).toBe(active);
    expect(active.current.printed("failed")).toEqual([]);
    await checkLedger(machines, active);
    console.log(`${mode}: ${active.current.lines.length} writes of the instance in ${MINUTES} min`);
  },
);

describe("a server with a health check", () => {
  async function serve(settings = {}): Promise<Server[]> {
    const servers = [];
    for (const env of await clusterEnvironments("raft", settings))
      servers.push(await Server.create(env));
    for (const server of servers) server.run(SERVER, ["--health-path", "/healthz", ...HANG]);
    const ordered = await servingFirst(servers);
    await until("all members are healthy", () => ordered[0].passes("/cluster/health"));
    return ordered;
  }

  const startsOf = (servers: readonly Server[]) => servers.map(({ starts }) => starts);

  it("that hangs on the leader alone is restarted, and then moves", async () => {
    const [leader, ...others] = await serve();
    const startMs = performance.now();
    for (let starts = 1; starts <= 3; starts += 1) {
      await leader.serves(2_400);
      expect(leader.starts).toBe(starts);
      leader.request("/hang").catch(() => {});
      await until("the hang is noticed", async () => !(await leader.passes("/serving")));
    }
    const [successor] = await servingFirst(others, 2_400);
    expect((await successor.request("/write")).ok).toBe(true);
    console.log(
      `three hangs and a takeover: ${Math.round((performance.now() - startMs) / 1_000)} s`,
    );
  });

  it("is not restarted by a migration in one synchronous call, or by a load", async () => {
    const servers = await serve({ NORNICDB_CLUSTER_APPLY_TIMEOUT: "1h" });
    const [leader] = servers;
    const before = startsOf(servers);
    const secondsOf = async (route: string): Promise<number> => {
      const startMs = performance.now();
      // `fetch` gives up after 5 minutes.
      const url = `http://127.0.0.1:${leader.settings.PORT}${route}`;
      const [response] = await once(get(url), "response");
      expect(response.resume().statusCode).toBe(200);
      return (performance.now() - startMs) / 1_000;
    };
    let rows = 5_000_000;
    let seconds = await secondsOf(`/migrate/${rows}`);
    while (seconds < MIGRATION_SECONDS) {
      rows = Math.ceil((rows * 1.2 * MIGRATION_SECONDS) / seconds);
      seconds = await secondsOf(`/migrate/${rows}`);
    }
    await secondsOf(`/load/${MIGRATION_SECONDS * 500}`);
    expect(startsOf(servers)).toEqual(before);
    await leader.serves();
    console.log(`one statement of ${Math.round(seconds)} s`);
  });

  it("is not restarted by saturating requests", async () => {
    const servers = await serve();
    const before = startsOf(servers);
    const untilMs = performance.now() + MINUTES * 60_000;
    let requests = 0;
    const client = async (): Promise<void> => {
      for (; performance.now() < untilMs; requests += 1)
        await (await servers[0].request("/write")).text();
    };
    await Promise.all(Array.from({ length: 256 }, client));
    expect(startsOf(servers)).toEqual(before);
    expect(await servers[1].query("SELECT count(*) FROM visits")).toEqual([`${requests}`]);
    console.log(`${requests} requests of 256 clients in ${MINUTES} min`);
  });
});
