/**
 * The Replicator beside hashicorp/raft: three processes on loopback, a synced log, a map in memory,
 * and the load inside the leader. BENCH_BASELINE names another built checkout to compare with.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../cmd/testing/launcher/index.js";
import { type Measured, SECONDS, withRatios } from "./support/closed-loop.js";
import { cpuSeconds } from "./support/processes.js";
import { printTable, type Row, saveResults } from "./support/report.js";

const WIDTHS = [1, 64, 1024];
const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 3);
const VALUE_BYTES = 256;
const LEADER_POLLS_MAX = 150;
const MEMBER = fileURLToPath(new URL("./support/replicator-member.js", import.meta.url));
const PLAIN = "StateMachine";
const DEFINED = "defineStateMachine";
const PEER = "hashicorp/raft";

interface Member {
  readonly child: ChildProcess;
  /** Only the leader writes. */
  load(width: number, seconds: number): Promise<{ writes: number; p50: number; p99: number }>;
}

type StartMember = (directory: string, address: string, all: readonly string[]) => Member;

function spawnMember(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Member {
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    child,
    async load(width, seconds) {
      child.stdin.write(`${width} ${seconds} ${VALUE_BYTES}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error(`${program} ${args.join(" ")} exited`);
      return JSON.parse(value);
    },
  };
}

function replicatorOf(checkout: string, kind: "plain" | "defined"): StartMember {
  return (directory, address, all) =>
    spawnMember(process.execPath, [MEMBER, checkout, kind], {
      NORNICDB_DATA_DIR: directory,
      NORNICDB_CLUSTER_MODE: "raft",
      NORNICDB_CLUSTER_NODE_ID: `n${all.indexOf(address)}`,
      NORNICDB_CLUSTER_BIND_ADDR: address,
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
      NORNICDB_CLUSTER_RAFT_PEERS: all.map((peer, at) => `n${at}:${peer}`).join(),
      NORNICDB_CLUSTER_VERIFY_INTERVAL: "24h",
    });
}

/** Builds the peer from Debian's Go packages, if they are installed. */
function buildPeer(folder: string): StartMember | undefined {
  const program = join(folder, "peer");
  const { status } = spawnSync(
    "go",
    ["build", "-o", program, "test/bench/support/replicator-peer.go"],
    {
      env: { ...process.env, GO111MODULE: "off", GOPATH: "/usr/share/gocode" },
      stdio: "inherit",
    },
  );
  if (status === 0)
    return (directory, address, all) => spawnMember(program, [directory, address, all.join()], {});
  process.stderr.write(`${PEER} is skipped: docs/benchmarks.md names the packages that it needs\n`);
  return undefined;
}

async function measure(members: readonly Member[], width: number): Promise<Measured> {
  const used = (): number => members.reduce((sum, { child }) => sum + cpuSeconds(child), 0);
  for (let poll = 0; poll < LEADER_POLLS_MAX; poll += 1) {
    const before = used();
    const startMs = performance.now();
    const responses = await Promise.all(members.map((member) => member.load(width, SECONDS)));
    const seconds = (performance.now() - startMs) / 1000;
    const leader = responses.find(({ writes }) => writes > 0);
    if (leader !== undefined) {
      const cpuCores = (used() - before) / seconds;
      return {
        opsPerSecond: leader.writes / seconds,
        p50Ms: leader.p50,
        p99Ms: leader.p99,
        cpuCores,
      };
    }
    await sleep(200);
  }
  throw new Error("no leader was elected");
}

/** Only one cluster exists at a time: an idle one would save its snapshots during another's turn. */
async function runCluster(start: StartMember, folder: string): Promise<Measured[]> {
  const all = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = all.map((address) => start(mkdtempSync(join(folder, "node-")), address, all));
  try {
    // Warms the JIT compiler up, for large and for small batches.
    for (const width of [256, 4, 1]) await measure(members, width);
    const measured: Measured[] = [];
    for (const width of WIDTHS) measured.push(await measure(members, width));
    return measured;
  } finally {
    for (const { child } of members) child.kill("SIGKILL");
  }
}

export async function run(): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "bench-replicator-"));
  const baseline = process.env.BENCH_BASELINE;
  const subjects = [
    { name: PEER, start: buildPeer(folder) },
    { name: PLAIN, start: replicatorOf(".", "plain"), base: PEER },
    { name: DEFINED, start: replicatorOf(".", "defined"), base: PLAIN },
    { name: `baseline ${PLAIN}`, start: baseline && replicatorOf(baseline, "plain"), base: PLAIN },
    {
      name: `baseline ${DEFINED}`,
      start: baseline && replicatorOf(baseline, "defined"),
      base: DEFINED,
    },
  ];
  const runs = new Map<string, Measured[][]>();
  try {
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const { name, start } of subjects) {
        if (start && name.includes(process.env.BENCH_CASES ?? ""))
          runs.set(name, [...(runs.get(name) ?? []), await runCluster(start, folder)]);
      }
    }
    const rows: Row[] = [];
    for (const [at, width] of WIDTHS.entries()) {
      const medians = [...runs].map(([name, rounds]) => {
        const sorted = rounds
          .map((one) => one[at] as Measured)
          .sort((a, b) => a.opsPerSecond - b.opsPerSecond);
        return { name, ...(sorted[sorted.length >> 1] as Measured) };
      });
      const compared = withRatios(
        medians,
        (row) => subjects.find(({ name }) => name === row.name)?.base,
      );
      rows.push(...compared.map((row) => ({ ...row, name: `${row.name}, ${width} in flight` })));
    }
    printTable("Three Raft processes with a map in memory", rows);
    saveResults("replicator", rows);
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
