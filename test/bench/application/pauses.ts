/** The pause of the example application behind HAProxy, when the member that runs it goes away. */
import type { ChildProcess } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { benchCluster, waitFor } from "../support/processes.ts";
import { type Figures, median } from "../support/report.ts";
import {
  applicationOf,
  LISTED,
  send,
  startApplication,
  startProxy,
  stop,
  UNDER_RUN,
  type Upstream,
} from "./example.ts";

const IDS = ["a", "b", "c"];
const INTERVAL_MS = 20;
/** Before the event. The random part varies its time within the proxy's check interval. */
const LEAD_MS = { min: 1_000, spread: 1_000 };
/** After the first response of the successor. */
const TAIL_MS = 1_000;
const WAIT_MS = 60_000;

interface Member extends Upstream {
  readonly id: string;
  start(): ChildProcess;
  process?: ChildProcess;
}

/** Each returns whether the member must be restarted afterwards. */
const EVENTS: Record<string, (active: Member, other: Member) => Promise<boolean>> = {
  kill: async ({ process: run }) => run?.kill("SIGKILL") ?? false,
  async "silent failure"({ process: run }) {
    process.kill(applicationOf(run as ChildProcess), "SIGSTOP");
    return run?.kill("SIGSTOP") ?? false;
  },
  async "planned move"({ adminPort }, { id: target }) {
    const body = JSON.stringify({ target });
    if ((await send(adminPort, "/admin/cluster/transfer-leadership", body)) === undefined)
      throw new Error(`the transfer to ${target} failed`);
    return false;
  },
};

/** Sells a new seat in each interval, and repeats no request. */
function startLoad(port: number, prefix: string) {
  const sales: Promise<{ seat: string; atMs: number } | undefined>[] = [];
  const timer = setInterval(() => {
    const seat = `${prefix}-${sales.length}`;
    const sold = send(port, `/${seat}`, "Ada");
    sales.push(sold.then((body) => (body ? { seat, atMs: performance.now() } : undefined)));
  }, INTERVAL_MS);
  return async () => {
    clearInterval(timer);
    const endMs = performance.now();
    const sold = (await Promise.all(sales)).flatMap((one) => one ?? []);
    const times = [...sold.map(({ atMs }) => atMs).filter((ms) => ms < endMs), endMs];
    times.sort((a, b) => a - b);
    const pauseMs = Math.max(...times.map((ms, at) => ms - (times[at - 1] ?? ms)));
    return { pauseMs, failed: sales.length - sold.length, seats: sold.map(({ seat }) => seat) };
  };
}

async function startMembers(home: string, ports: readonly number[]): Promise<Member[]> {
  const cluster = await benchCluster(home, IDS, { mode: "raft", voters: IDS });
  return IDS.map((id, at) => {
    const [port = 0, adminPort = 0] = ports.slice(2 * at);
    const own = { PORT: `${port}`, NORNICDB_ADMIN_ADDR: `127.0.0.1:${adminPort}` };
    const env = { ...cluster.environmentOf(id), ...LISTED, ...own };
    const start = () => startApplication(UNDER_RUN, `${cluster.folder(id)}-application`, env);
    return { id, port, adminPort, start, process: start() };
  });
}

async function findServing(members: readonly Member[]): Promise<Member | undefined> {
  const bodies = await Promise.all(members.map(({ adminPort }) => send(adminPort, "/serving")));
  return members.find((_, at) => bodies[at] !== undefined);
}

/** @throws Error if an acknowledged write is lost */
export async function measurePauses(home: string, rounds: number): Promise<Figures[]> {
  const [proxy = 0, ...ports] = await freePorts(1 + 2 * IDS.length);
  const members = await startMembers(home, ports);
  await startProxy(home, proxy, members);
  const results = new Map(Object.keys(EVENTS).map((name) => [name, [] as [number, number][]]));
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, [name, cause]] of Object.entries(EVENTS).entries()) {
      for (const { id, adminPort } of members)
        await waitFor(`${id} to be ready`, () => send(adminPort, "/cluster/health"), WAIT_MS);
      const active = await waitFor("the application", () => findServing(members), WAIT_MS);
      const others = members.filter((one) => one !== active);
      await waitFor("the proxy", () => send(proxy, "/"), WAIT_MS);

      const finish = startLoad(proxy, `${round}-${at}`);
      await sleep(LEAD_MS.min + Math.random() * LEAD_MS.spread);
      const isDown = await cause(active, others[0] as Member);
      await waitFor("a successor", () => findServing(others), WAIT_MS);
      await waitFor("the proxy", () => send(proxy, "/"), WAIT_MS);
      await sleep(TAIL_MS);
      const finished = finish();
      if (isDown) await stop(active.process as ChildProcess, "SIGKILL");
      const { pauseMs, failed, seats } = await finished;
      if (isDown) active.process = active.start();

      const stored = await waitFor("the seats", () => send(proxy, "/"), WAIT_MS);
      const lost = seats.filter((seat) => !stored.includes(`"${seat}"`));
      if (lost.length > 0) throw new Error(`${name}: acknowledged writes are lost: ${lost}`);
      results.get(name)?.push([pauseMs, failed]);
    }
  }
  return [...results].map(([name, all]) => ({
    name,
    pauseMs: median(all.map(([ms]) => ms)),
    longestMs: Math.max(...all.map(([ms]) => ms)),
    failedRequests: median(all.map(([, failed]) => failed)),
  }));
}
