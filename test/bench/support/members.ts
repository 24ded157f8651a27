/** Clusters of processes that keep a map in memory, and whose leader generates the load. */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../../cmd/testing/launcher/index.ts";
import { type Measured, SECONDS } from "./closed-loop.ts";
import { cpuSeconds } from "./processes.ts";
import type { Deployment, Subject } from "./rounds.ts";

const VALUE_BYTES = 256;
const LEADER_POLLS_MAX = 150;
const MEMBER = fileURLToPath(new URL("./replicator-member.ts", import.meta.url));

interface Member {
  readonly child: ChildProcess;
  /** Only the leader writes. */
  load(
    width: number,
    seconds: number,
    bytes: number,
  ): Promise<{ writes: number; p50: number; p99: number }>;
}

type StartMember = (directory: string, address: string, all: readonly string[]) => Member;

export function spawnMember(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
): Member {
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    child,
    async load(width, seconds, bytes) {
      child.stdin.write(`${width} ${seconds} ${bytes}\n`);
      const { done, value } = await lines.next();
      if (done) throw new Error(`${program} ${args.join(" ")} exited`);
      return JSON.parse(value);
    },
  };
}

async function measure(
  members: readonly Member[],
  width: number,
  bytes: number,
): Promise<Measured> {
  const used = (): number => members.reduce((sum, { child }) => sum + cpuSeconds(child), 0);
  for (let poll = 0; poll < LEADER_POLLS_MAX; poll += 1) {
    const before = used();
    const startMs = performance.now();
    const responses = await Promise.all(
      members.map((member) => member.load(width, SECONDS, bytes)),
    );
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

export async function startMembers(
  size: number,
  folder: string,
  start: StartMember,
): Promise<Deployment> {
  const all = (await freePorts(size)).map((port) => `127.0.0.1:${port}`);
  const members = all.map((address) => start(mkdtempSync(join(folder, "node-")), address, all));
  return {
    measure: (width, bytes = VALUE_BYTES) => measure(members, width, bytes),
    stop() {
      for (const { child } of members) child.kill("SIGKILL");
    },
  };
}

/**
 * One kind of state, in this checkout and in the one that BENCH_BASELINE names.
 * @param peer - the subject with which it is compared
 * @param settingsOf - returns the settings of the mode, given all members as `id:address,…`
 */
export function replicatorSubjects(
  kind: string,
  size: number,
  peer: string,
  settingsOf: (members: string, isFirst: boolean) => NodeJS.ProcessEnv,
): Subject[] {
  const startOf = (checkout: string) => (folder: string) =>
    startMembers(size, folder, (directory, address, all) =>
      spawnMember(process.execPath, [MEMBER, checkout, kind], {
        NORNICDB_DATA_DIR: directory,
        NORNICDB_CLUSTER_NODE_ID: `n${all.indexOf(address)}`,
        NORNICDB_CLUSTER_BIND_ADDR: address,
        NORNICDB_CLUSTER_VERIFY_INTERVAL: "24h",
        ...settingsOf(all.map((member, at) => `n${at}:${member}`).join(), address === all[0]),
      }),
    );
  const current = { name: kind, start: startOf("."), base: peer };
  const baseline = process.env.BENCH_BASELINE;
  return baseline
    ? [current, { name: "baseline", start: startOf(baseline), base: kind }]
    : [current];
}
