/**
 * The Replicator beside hashicorp/raft: three processes on loopback, a synced log, a map in memory,
 * and the load inside the leader. BENCH_BASELINE names another built checkout to compare with.
 */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { selectCases } from "./support/builds.ts";
import { replicatorSubjects, spawnMember, startMembers } from "./support/members.ts";
import { printTable, saveResults } from "./support/report.ts";
import { compareInRounds, type Deployment, IS_COLD } from "./support/rounds.ts";

const SMALL = [{ width: 1 }, { width: 64 }, { width: 1024 }];
const ALL = [...SMALL, { width: 16, bytes: 65_536 }];
const CASES = {
  StateMachine: { kind: "StateMachine", file: "replicator", loads: ALL },
  defineStateMachine: { kind: "defineStateMachine", file: "replicator-defined", loads: ALL },
  graph: { kind: "graph", file: "replicator-graph", loads: SMALL },
};
const MEMBERS = 3;
const PEER = "hashicorp/raft";

/** Builds the peer from Debian's Go packages, if they are installed. */
async function startPeer(folder: string): Promise<Deployment | undefined> {
  const program = join(folder, "peer");
  const { status } = spawnSync(
    "go",
    ["build", "-o", program, "test/bench/support/replicator-peer.go"],
    {
      env: { ...process.env, GO111MODULE: "off", GOPATH: "/usr/share/gocode" },
      stdio: "inherit",
    },
  );
  if (status !== 0) return undefined;
  return startMembers(MEMBERS, folder, (directory, address, all) =>
    spawnMember(program, [directory, address, all.join()], {}),
  );
}

export async function run(): Promise<void> {
  for (const { kind, file, loads } of selectCases(CASES)) {
    const ours = replicatorSubjects(kind, MEMBERS, PEER, (members) => ({
      NORNICDB_CLUSTER_MODE: "raft",
      NORNICDB_CLUSTER_RAFT_BOOTSTRAP: "true",
      NORNICDB_CLUSTER_RAFT_PEERS: members,
    }));
    const rows = await compareInRounds(
      [{ name: PEER, start: startPeer, isNative: true }, ...ours],
      loads,
    );
    printTable(`Three Raft processes: ${kind}`, rows);
    saveResults(IS_COLD ? `${file}-cold` : file, rows);
  }
}
