import { describe, expect, it } from "vitest";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import type { LogIndex, NodeId, Term } from "../../base/index.ts";
import { encodeMembership, MembersFile, type Membership } from "../../replication/raft/index.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { openSegmentedLog } from "../../wal/index.ts";
import { checkModeChange } from "./mode-change.ts";
import type { ClusterPort, NodeSetup } from "./node-setup.ts";

const id = "n1" as NodeId;
const members: Membership = {
  voters: [{ id, address: "n1:7688", disk: "d1" }],
  outgoing: [],
  learners: [],
};
const entry = (index: number, kind: "command" | "config") => ({
  index: index as LogIndex,
  term: 1 as Term,
  kind,
  payload: kind === "config" ? encodeMembership(members) : new Uint8Array([1]),
});

async function open() {
  const time = new VirtualTime();
  const fileSystem = new SimDisk({ time, random: seededRandom(7) });
  await fileSystem.makeDirectory("/data");
  const log = await openSegmentedLog({
    directory: "/data/log",
    fileSystem,
    clock: time,
    logger: silentLogger,
    metrics: noMetrics,
    clusterId: "c1",
  });
  const identity = { nodeId: id, clusterId: "c1", diskId: "d1" };
  const standalone: NodeSetup = {
    identity,
    directory: "/data",
    logDirectory: "/data/log",
    dataDirectory: "/data",
  };
  const raft = (bootstrap: boolean, ...others: readonly string[]): NodeSetup => ({
    ...standalone,
    raft: {
      port: {
        listen: { host: "127.0.0.1", port: 0 },
        secret: undefined,
        tls: undefined,
        insecure: true,
      },
      settings: {
        bootstrap,
        initialVoters: ["n1", ...others].map((name) => ({
          id: name as NodeId,
          address: `${name}:7688`,
        })),
        address: "n1:7688",
        electionTimeoutMs: 1_000,
        heartbeatMs: 100,
        leaderLeaseMs: 500,
        inflightMessagesMax: 512,
        retryMs: 5_000,
      },
    },
  });
  const port = raft(false).raft?.port as ClusterPort;
  const pair = (startsAsPrimary: boolean): NodeSetup => ({
    ...standalone,
    ha: {
      port,
      arbiter: { kind: "peer", clusterId: "c1", addresses: [], leaseTtlMs: 3_000 },
      dial: { minMs: 200, maxMs: 5_000 },
      settings: {
        own: { id, address: "n1:7688" },
        peers: [{ id: "n2" as NodeId, address: "n2:7688" }],
        named: true,
        startsAsPrimary,
        arbiter: "peer",
        policy: "consistency",
        syncMode: "semi_sync",
        fallbackMs: null,
        autoFailover: true,
        heartbeatMs: 1_000,
        failoverTimeoutMs: 5_000,
        leaseTtlMs: 3_000,
        batchEntriesMax: 1_000,
        batchTimeoutMs: 10,
        retryMs: 5_000,
        verifyIntervalMs: 30_000,
      },
    },
  });
  /** Writes the log of a pair's node: entries up to 2 in `term`, and its last known epoch. */
  const wasOfPair = (term: number, epoch: number, holder: string | null) => {
    log.append([entry(1, "command"), { ...entry(2, "command"), term: term as Term }]);
    const votedFor = holder as NodeId | null;
    log.saveHardState({ term: epoch as Term, epoch, votedFor, commit: 2 as LogIndex });
  };
  const check = (setup: NodeSetup) => () => checkModeChange(setup, log, fileSystem);
  return { log, fileSystem, standalone, raft, pair, wasOfPair, check };
}

describe("mode changes", () => {
  it("WI-5 an unused directory accepts any mode", async () => {
    const { check, standalone, raft } = await open();
    for (const setup of [standalone, raft(false), raft(true), raft(true, "n2", "n3")]) {
      expect(check(setup)).not.toThrow();
    }
  });

  it("WI-5 standalone data can bootstrap a single-node cluster, and is refused otherwise (FC-161)", async () => {
    const { log, check, standalone, raft } = await open();
    log.append([entry(1, "command"), entry(2, "command")]);
    expect(check(standalone)).not.toThrow();
    expect(check(raft(true))).not.toThrow();
    expect(check(raft(true, "n2", "n3"))).toThrow(/up to entry 2 that belongs to no cluster/);
    expect(check(raft(false))).toThrow(/joining a cluster would delete it/);
  });

  it("WI-5 with bootstrap: once and peers, a node with data can only join", async () => {
    const { log, check, raft } = await open();
    const once = (...others: readonly string[]) => raft(true, ...others);
    await log.reset({ index: 5 as LogIndex, term: 1 as Term });
    expect(check(once("n2", "n3"))).not.toThrow();
    log.append([entry(6, "command")]);
    expect(check(once("n2", "n3"))).toThrow(/joining a cluster would delete it/);
    expect(check(once())).not.toThrow();
  });

  it("WI-5 a node restarts while it receives the standalone entries of a converted cluster", async () => {
    const { log, check, raft } = await open();
    log.saveHardState({ term: 3 as Term, epoch: 0, votedFor: null, commit: 0 as LogIndex });
    log.append([entry(1, "command"), entry(2, "command")]);
    expect(check(raft(false))).not.toThrow();
  });

  it("WI-5 a member does not start as standalone, whether the log or the members file records it (FC-161)", async () => {
    const byLog = await open();
    byLog.log.append([entry(1, "config"), entry(2, "command")]);
    const byFile = await open();
    await byFile.log.reset({ index: 5 as LogIndex, term: 1 as Term });
    const configs = [{ index: 1 as LogIndex, membership: members }];
    await new MembersFile(byFile.fileSystem, "/data").write({ configs, installing: null });
    for (const { check, standalone, raft } of [byLog, byFile]) {
      expect(check(standalone)).toThrow(/a member of cluster c1/);
      for (const setup of [raft(false), raft(true), raft(true, "n2", "n3")]) {
        expect(check(setup)).not.toThrow();
      }
    }
  });

  it("WI-5 a restored snapshot without entries of its own may join", async () => {
    const { log, check, raft } = await open();
    await log.reset({ index: 5 as LogIndex, term: 1 as Term });
    expect(check(raft(false))).not.toThrow();
    expect(check(raft(true, "n2", "n3"))).not.toThrow();
  });

  it("WI-5 standalone data may become a primary but never a standby (FC-161)", async () => {
    const { log, check, pair } = await open();
    log.append([entry(1, "command")]);
    expect(check(pair(true))).not.toThrow();
    expect(check(pair(false))).toThrow(/a standby would delete it/);
    const alone = await open();
    alone.wasOfPair(1, 1, null);
    expect(alone.check(alone.pair(false))).toThrow(/a standby would delete it/);
    expect(alone.check(alone.standalone)).not.toThrow();
  });

  it("WI-5 a pair's last primary may bootstrap a cluster from its log, but not run standalone (FC-161)", async () => {
    for (const name of ["n1", "n1_7688"]) {
      const { check, standalone, raft, pair, wasOfPair } = await open();
      wasOfPair(3, 3, name);
      expect(check(raft(true))).not.toThrow();
      expect(check(pair(true))).not.toThrow();
      expect(check(pair(false))).not.toThrow();
      expect(check(raft(true, "n2", "n3"))).toThrow(/that belongs to no cluster/);
      expect(check(raft(false))).toThrow(/joining a cluster would delete it/);
      expect(check(standalone)).toThrow(/a node of a standby pair/);
    }
  });

  it("WI-5 a standby may not bootstrap, but may join with a prefix of its primary's log (FC-161)", async () => {
    const { check, standalone, raft, wasOfPair } = await open();
    wasOfPair(3, 3, "n2");
    expect(check(raft(true))).toThrow(/not belong to the last primary, which was n2 in epoch 3/);
    expect(check(raft(false))).not.toThrow();
    expect(check(standalone)).toThrow(/a node of a standby pair/);
  });

  it("WI-5 a node without an entry of the newest epoch may neither bootstrap nor join with its log (FC-161)", async () => {
    for (const holder of ["n2", "n1", null]) {
      const { check, standalone, raft, wasOfPair } = await open();
      wasOfPair(3, 4, holder);
      expect(check(raft(true))).toThrow(/not belong to the last primary, which was .+ in epoch 4/);
      expect(check(raft(false))).toThrow(/joining a cluster would delete it/);
      expect(check(standalone)).toThrow(/a node of a standby pair/);
    }
  });
});
