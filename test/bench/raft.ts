import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { benchClusterLibrary } from "./raft-library.ts";
import { closedLoop, interleave, type Measured, withRatios } from "./support/closed-loop.ts";
import { startEtcd } from "./support/etcd-cluster.ts";
import { HttpLoad } from "./support/http-load.ts";
import { benchCluster, cpuSeconds, type Server, waitFor } from "./support/processes.ts";
import { printTable, type Row, saveResults } from "./support/report.ts";

const IDS = ["n1", "n2", "n3"];
const CLIENTS = [1, 64, 256];
const KEYS = 100_000;
const VALUE = "v".repeat(256);
const IDLE_SECONDS = 5;
const CASES = new RegExp(process.env.BENCH_CASES ?? "");
/** Measures the server of another built checkout instead of this one's. */
const PROGRAM = process.env.BENCH_CHECKOUT
  ? path.resolve(process.env.BENCH_CHECKOUT, "dist/cmd/nornicd/main.js")
  : undefined;

const keyOf = (n: number) => `key${String((n * 7919) % KEYS).padStart(13, "0")}`;
const base64 = (text: string) => Buffer.from(text).toString("base64");

async function measure(
  url: string,
  clients: number,
  send: (load: HttpLoad) => Promise<void>,
): Promise<Measured> {
  const loads = await Promise.all(Array.from({ length: clients }, () => HttpLoad.open(url)));
  const measured = await closedLoop(clients, (caller) => send(loads[caller] as HttpLoad));
  for (const load of loads) load.close();
  return measured;
}

/** The CPU use of each idle node, in percent of a core. */
async function idlePercent(servers: readonly Server[]): Promise<string> {
  const before = servers.map(({ process: child }) => cpuSeconds(child));
  await new Promise((resolve) => setTimeout(resolve, IDLE_SECONDS * 1000));
  return servers
    .map(({ process: child }, at) => ((cpuSeconds(child) - (before[at] ?? 0)) * 100) / IDLE_SECONDS)
    .map((percent) => percent.toFixed(1))
    .join(", ");
}

async function cases(leader: Server, etcdUrl: string | undefined) {
  let sequence = 0;
  const put = (load: HttpLoad) =>
    load.send(
      "PUT",
      `/nodes/${keyOf(sequence++)}`,
      `{"properties":{"value":"${VALUE}","number":${sequence}}}`,
    );
  const get = (level: string) => (load: HttpLoad) =>
    load.send("GET", `/nodes/${keyOf(sequence++)}?consistency=${level}`, "");
  const etcdPut = (load: HttpLoad) =>
    load.send(
      "POST",
      "/v3/kv/put",
      `{"key":"${base64(keyOf(sequence++))}","value":"${base64(VALUE)}"}`,
    );
  const etcdGet = (load: HttpLoad) =>
    load.send("POST", "/v3/kv/range", `{"key":"${base64(keyOf(sequence++))}"}`);
  // Preloads every key, so that no read misses.
  const fill = await HttpLoad.open(leader.url);
  for (let from = 0; from < KEYS; from += 5_000) {
    const operations = Array.from(
      { length: 5_000 },
      (_, n) => `{"op":"put_node","id":"${keyOf(from + n)}","properties":{"value":"${VALUE}"}}`,
    );
    await fill.send("POST", "/commands", `{"commands":[${operations.join(",")}]}`);
  }
  fill.close();
  return CLIENTS.flatMap((clients) => [
    ...(etcdUrl === undefined
      ? []
      : [
          { name: etcdName("writes", clients), run: () => measure(etcdUrl, clients, etcdPut) },
          { name: etcdName("reads", clients), run: () => measure(etcdUrl, clients, etcdGet) },
        ]),
    { name: `writes, ${clients} clients`, run: () => measure(leader.url, clients, put) },
    {
      name: `reads QUORUM, ${clients} clients`,
      run: () => measure(leader.url, clients, get("QUORUM")),
    },
    {
      name: `reads LEADER, ${clients} clients`,
      run: () => measure(leader.url, clients, get("LEADER")),
    },
  ]);
}

function etcdName(what: "writes" | "reads", clients: number): string {
  return `etcd, JSON gateway: ${what}, ${clients} clients`;
}

function rate(rows: readonly Row[]): Row[] {
  return withRatios(rows, ({ name }) => {
    const clients = Number(/(\d+) clients/.exec(name)?.[1]);
    if (name.startsWith("etcd")) return undefined;
    return etcdName(name.startsWith("writes") ? "writes" : "reads", clients);
  });
}

/** Measures quorum writes and linearizable reads on three local processes. */
export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const cluster = await benchCluster(directory, IDS, { mode: "raft", voters: IDS }, {}, PROGRAM);
  const servers = await Promise.all(IDS.map((id) => cluster.launch(id)));
  const etcd = await startEtcd(path.join(directory, "etcd"));
  try {
    const leader = cluster.node(await waitFor("a leader", () => cluster.findLeader()));
    const selected = (await cases(leader, etcd?.leaderUrl)).filter(({ name }) => CASES.test(name));
    // The first round warms up the JIT compiler.
    await interleave(selected, 1);
    const rows = rate(await interleave(selected));
    const idle = await idlePercent(servers);
    printTable("raft, three processes, HTTP at the leader: values of 256 bytes", rows, [
      "cores are those of the load generator; servers and generator share the machine",
      `an idle node uses ${idle} % of a core`,
      etcd === undefined ? "etcd is not installed: no comparison" : "etcd ran in the same run",
    ]);
    saveResults("raft-http", rows);
  } finally {
    etcd?.stop();
    await cluster.destroy("SIGTERM");
  }
  if (PROGRAM === undefined && CASES.test("library")) await benchClusterLibrary();
}
