import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { PostgresProcess } from "../harness/peers/postgres-process.ts";
import { buildReleased } from "../harness/released.ts";
import { PREVIOUS_RELEASE } from "../harness/released-files.ts";
import {
  benchCluster,
  cpuSeconds,
  type Server,
  startStandalone,
  waitFor,
} from "./support/processes.ts";
import { median } from "./support/report.ts";
import {
  boltWorkload,
  CLIENTS,
  executeQueryWorkload,
  httpWorkload,
  KEYS,
  loadGraph,
  loadTable,
  sqlWorkload,
  type Workload,
} from "./support/statement-workloads.ts";

const BASELINE = PREVIOUS_RELEASE;
const CPU_RATIO_MAX = 1.1;
const ROUNDS = 3;
const IDS = ["n1", "n2", "n3"];
const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** A count instead of a duration, so that a busy machine changes neither the work nor the warm-up. */
const STATEMENTS = CLIENTS * Math.ceil(Number(process.env.BENCH_STATEMENTS ?? 16_000) / CLIENTS);
/** Selects cases by name. */
const FILTER = new RegExp(process.env.BENCH_CASES ?? "");

const SQL_KINDS = ["reads", "upserts", "blocks"] as const;
const SQL_PROTOCOLS = ["extended", "prepared"] as const;
const ONE_NODE_CASES = [
  ...SQL_KINDS.flatMap((kind) => SQL_PROTOCOLS.map((protocol) => `SQL ${kind}, ${protocol}`)),
  "Bolt reads",
  "Bolt writes",
];
const BOLT = { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: "127.0.0.1:0" };

/** A workload, and the processes that serve it. */
interface Subject {
  readonly workload: Workload;
  readonly servers: readonly Server[];
  readonly leader?: () => Promise<Server>;
}

interface Cost {
  readonly cpuMicros: number;
  readonly leaderMicros: number;
  readonly perSecond: number;
}

interface Case {
  readonly name: string;
  /** This build, the baseline, and PostgreSQL if it can run the workload. */
  readonly subjects: readonly Subject[];
}

async function measure({ workload, servers, leader }: Subject): Promise<Cost> {
  const leading = await leader?.();
  const usedByLeader = (): number => (leading ? cpuSeconds(leading.process) : 0);
  const leaderCpu = usedByLeader();
  const used = (): number => servers.reduce((sum, server) => sum + cpuSeconds(server.process), 0);
  const [cpu, startMs] = [used(), performance.now()];
  await workload(STATEMENTS);
  const seconds = (performance.now() - startMs) / 1000;
  return {
    cpuMicros: ((used() - cpu) * 1e6) / STATEMENTS,
    leaderMicros: ((usedByLeader() - leaderCpu) * 1e6) / STATEMENTS,
    perSecond: STATEMENTS / seconds,
  };
}

const COLUMN_WIDTHS = [30, 9, 9, 7, 7, 8, 9, 9, 12, 7];

function print(cells: readonly string[]): void {
  const padded = cells.map((cell, at) =>
    cell[at === 0 ? "padEnd" : "padStart"](COLUMN_WIDTHS[at] ?? 0),
  );
  process.stdout.write(`${padded.join("")}\n`);
}

/** Alternates the subjects, so that noise affects all alike, and prints their medians. */
async function compare({ name, subjects }: Case): Promise<void> {
  if (!FILTER.test(name)) return;
  for (const { workload } of subjects) await workload(STATEMENTS);
  const costs: Cost[][] = subjects.map(() => []);
  for (let round = 0; round < ROUNDS; round += 1)
    for (const [at, subject] of subjects.entries()) costs[at]?.push(await measure(subject));
  const medians = (field: keyof Cost): number[] =>
    costs.map((own) => median(own.map((cost) => cost[field])));
  const [cpu = 0, baselineCpu = 0] = medians("cpuMicros");
  const rates = medians("perSecond");
  const [rate = 0, , postgresRate] = rates;
  const ratio = cpu / baselineCpu;
  print([
    name,
    ...[cpu, baselineCpu].map((micros) => micros.toFixed(0)),
    ratio.toFixed(2),
    CPU_RATIO_MAX.toFixed(2),
    ratio <= CPU_RATIO_MAX ? "met" : "MISSED",
    ...rates.map((perSecond) => perSecond.toFixed(0)),
    ...(postgresRate === undefined ? [] : [(rate / postgresRate).toFixed(2)]),
  ]);
  const [own = 0, baseline = 0] = medians("leaderMicros");
  if (own > 0)
    print(["  the leader alone", own.toFixed(0), baseline.toFixed(0), (own / baseline).toFixed(2)]);
}

async function startNode(
  dataDir: string,
  program: string | undefined,
): Promise<{ readonly server: Server; readonly port: number }> {
  const [port] = (await freePorts(1)) as [number];
  const environment = {
    NORNICDB_SQL_ENABLED: "true",
    NORNICDB_SQL_ADDR: `127.0.0.1:${port}`,
    ...BOLT,
  };
  return { server: await startStandalone(dataDir, environment, program), port };
}

type Programs = readonly (string | undefined)[];
type Cleanups = (() => Promise<unknown>)[];

async function compareOneNode(
  directory: string,
  programs: Programs,
  cleanups: Cleanups,
): Promise<void> {
  if (!ONE_NODE_CASES.some((name) => FILTER.test(name))) return;
  const nodes: Awaited<ReturnType<typeof startNode>>[] = [];
  for (const [at, program] of programs.entries()) {
    const node = await startNode(path.join(directory, `node-${at}`), program);
    cleanups.push(() => node.server.kill("SIGTERM"));
    nodes.push(node);
  }
  const postgres = await PostgresProcess.start({ isDurable: true });
  cleanups.push(() => postgres.stop());
  const databases = [
    ...nodes.map(({ server, port }) => ({ servers: [server], port })),
    { servers: [], port: postgres.port },
  ];
  for (const { port } of databases) await loadTable(port);
  for (const kind of SQL_KINDS)
    for (const protocol of SQL_PROTOCOLS) {
      const subjects = databases.map(({ servers, port }) => ({
        servers,
        workload: sqlWorkload(directory, port, kind, protocol),
      }));
      await compare({ name: `SQL ${kind}, ${protocol}`, subjects });
    }
  if (!FILTER.test("Bolt reads") && !FILTER.test("Bolt writes")) return;
  for (const { server } of nodes) await loadGraph(server.listening.bolt as string);
  for (const kind of ["reads", "writes"] as const) {
    const subjects = nodes.map(({ server }) => ({
      servers: [server],
      workload: boltWorkload(server.listening.bolt as string, kind),
    }));
    await compare({ name: `Bolt ${kind}`, subjects });
  }
}

async function compareRaft(
  directory: string,
  programs: Programs,
  cleanups: Cleanups,
): Promise<void> {
  const name = "HTTP writes on raft";
  const managedName = (kind: string): string => `executeQuery ${kind} on raft`;
  const kinds = (["reads", "writes", "creates"] as const).filter((kind) =>
    FILTER.test(managedName(kind)),
  );
  if (!FILTER.test(name) && kinds.length === 0) return;
  const clusters: { readonly servers: Server[]; leader(): Promise<Server> }[] = [];
  for (const [at, program] of programs.entries()) {
    const cluster = await benchCluster(
      path.join(directory, `raft-${at}`),
      IDS,
      {
        mode: "raft",
        voters: IDS,
      },
      BOLT,
    );
    cleanups.push(() => cluster.destroy("SIGTERM"));
    if (program !== undefined) for (const id of IDS) cluster.programs.set(id, program);
    const servers = await Promise.all(IDS.map((id) => cluster.launch(id)));
    const leader = async (): Promise<Server> =>
      servers[IDS.indexOf(await waitFor("a leader", () => cluster.findLeader()))] as Server;
    clusters.push({ servers, leader });
  }
  const subjectsOf = (workload: (leader: () => Promise<Server>) => Workload): Subject[] =>
    clusters.map(({ servers, leader }) => ({ servers, leader, workload: workload(leader) }));
  const http = subjectsOf((leader) => httpWorkload(async () => (await leader()).url));
  await compare({ name, subjects: http });
  if (kinds.length === 0) return;
  const boltUrl = ({ listening }: Server): string => listening.bolt as string;
  for (const { leader } of clusters) await loadGraph(boltUrl(await leader()));
  for (const kind of kinds) {
    const subjects = subjectsOf((leader) =>
      executeQueryWorkload(() => leader().then(boltUrl), kind),
    );
    await compare({ name: managedName(kind), subjects });
  }
}

/** Compares the server CPU time per short statement with a released version's, and the throughput with PostgreSQL's. */
export async function run(): Promise<void> {
  const directory = mkdtempSync(path.join(process.env.BENCH_DIR ?? tmpdir(), "nornic-bench-"));
  const cleanups: Cleanups = [];
  try {
    const programs = [undefined, await buildReleased(ROOT)];
    process.stdout.write(
      `\nShort statements: ${CLIENTS} clients, ${KEYS} keys, values of 256 bytes, median of ${ROUNDS} runs of ${STATEMENTS} statements\n` +
        "Server CPU time per statement, then statements per second. Every server syncs its log before it acknowledges a write.\n",
    );
    print(["", "CPU µs", BASELINE, "ratio", "limit", "", "per s", BASELINE, "PostgreSQL", "ratio"]);
    for (const compareAll of [compareOneNode, compareRaft]) {
      await compareAll(directory, programs, cleanups);
      await Promise.all(cleanups.splice(0).map((cleanup) => cleanup()));
    }
  } finally {
    await Promise.all(cleanups.map((cleanup) => cleanup()));
    rmSync(directory, { recursive: true, force: true });
  }
}
