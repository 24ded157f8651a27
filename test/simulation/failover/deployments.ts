import { onTestFinished } from "vitest";
import type { RaftReplicator } from "../../../pkg/replication/client/index.ts";
import type { ReplicationError } from "../../../pkg/replication/index.ts";
import { SimWitness } from "../../../pkg/simulation/sim-witness.ts";
import { encodeOperations, type MemoryStorage } from "../../../pkg/storage/index.ts";
import { openRegionStore } from "../accidents/stores.ts";
import { ConfiguredNodes, type Program, type Settings } from "../raft/configured-nodes.ts";

const SECRET = "a secret of the pair and its witness";

class PairNodes extends ConfiguredNodes {
  readonly witness: SimWitness = new SimWitness("w", this);

  startWitness(): Promise<void> {
    return this.run(this.witness.start(Buffer.from(SECRET)));
  }
}

/** Stops the hosts' event loops for a while, as `SIGSTOP` and `SIGCONT` do. */
export async function suspend(
  nodes: ConfiguredNodes,
  hosts: readonly string[],
  durationMs: number,
): Promise<void> {
  const machines = hosts.map((host) =>
    nodes instanceof PairNodes && host === "w" ? nodes.witness : nodes.machine(host),
  );
  for (const { system } of machines) system!.clock.pause();
  await nodes.time.advance(durationMs);
  for (const { system } of machines) system!.clock.resume();
}

/** Drops all packets between a host and the peers, whose names are the letters of `peers`. */
export function cutOff({ network }: ConfiguredNodes, host: string, peers: string): void {
  for (const peer of peers) {
    network.setLink(host, peer, { cut: true });
    network.setLink(peer, host, { cut: true });
  }
}

/** The virtual time until `work` resolves. */
export async function elapsedMs(nodes: ConfiguredNodes, work: Promise<unknown>): Promise<number> {
  const startMs = nodes.time.monotonicMs();
  await nodes.run(work);
  return nodes.time.monotonicMs() - startMs;
}

function othersThanA(peers: string): string[] {
  return peers
    .split(",")
    .map((peer) => peer.slice(0, peer.indexOf(":")))
    .filter((host) => host !== "a");
}

export function pairSettings(settings: Settings = {}): Settings & { HA_PEERS: string } {
  return {
    MODE: "ha_standby",
    SECRET,
    HA_PEERS: "a:a:7688,b:b:7688",
    ...(settings.HA_ARBITER !== "peer" && { HA_ARBITER: "witness", HA_ARBITER_ADDR: "w:7688" }),
    ...settings,
  };
}

/** Starts the primary `a`, the standby `b` and the witness `w`, with default timings. */
export async function startPair(
  settings: Settings = {},
  primary: Program = {},
): Promise<PairNodes> {
  const nodes = new PairNodes();
  await nodes.startWitness();
  const common = pairSettings(settings);
  await nodes.start(["a"], { ...common, HA_ROLE: "primary" }, primary);
  await nodes.start(othersThanA(common.HA_PEERS), { ...common, HA_ROLE: "standby" });
  await nodes.leader();
  await nodes.time.advance(6_000);
  return nodes;
}

/** Starts the voters `a`, `b` and `c`, with default timings, and makes `a` the leader. */
export async function startRaft(
  leader: Program = {},
  more: Settings = {},
  ofLeader: Settings = {},
): Promise<ConfiguredNodes> {
  const nodes = new ConfiguredNodes();
  const settings = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688", ...more };
  await nodes.start(["a"], { ...settings, ...ofLeader }, leader);
  await nodes.start(othersThanA(settings.RAFT_PEERS), settings);
  await transferToA(nodes);
  return nodes;
}

export async function transferToA(nodes: ConfiguredNodes): Promise<void> {
  const first = await nodes.leader();
  await nodes.time.advance(1_000);
  if (first !== "a")
    await nodes.run(
      (nodes.node(first).replicator as RaftReplicator).transferLeadership({ target: "a" }),
    );
  await nodes.time.advance(2_000);
}

/** Starts the regions `a` and `b`, each with one node of that name. */
export async function startRegions(nodes = new ConfiguredNodes()): Promise<ConfiguredNodes> {
  for (const [host, other] of Object.entries({ a: "b", b: "a" })) {
    const settings = {
      RAFT_BOOTSTRAP: "true",
      REGION_ID: host,
      REMOTE_REGIONS: `${other}:${other}:7688`,
    };
    await startRegionNode(nodes, host, settings);
  }
  await nodes.time.advance(3_000);
  return nodes;
}

/** Starts a region of `a`, `b` and `c`, led by `a`, and a second region of one node. */
export async function startReplicatedRegion(): Promise<ConfiguredNodes> {
  const nodes = new ConfiguredNodes();
  const us = {
    REGION_ID: "us",
    REMOTE_REGIONS: "eu:e:7688",
    RAFT_BOOTSTRAP: "once",
    RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688",
  };
  for (const host of ["a", "b", "c"]) await startRegionNode(nodes, host, us);
  await transferToA(nodes);
  const eu = { REGION_ID: "eu", REMOTE_REGIONS: "us:a:7688", RAFT_BOOTSTRAP: "true" };
  await startRegionNode(nodes, "e", eu);
  await nodes.time.advance(3_000);
  return nodes;
}

/** Starts the primary region `eu` of `a`, `b` and `c`, led by `a`, and the region `us` of `e`. */
export async function startPrimaryRegion(): Promise<ConfiguredNodes> {
  const nodes = new ConfiguredNodes();
  const common = { MODE: "multi_region", PRIMARY_REGION: "eu", RAFT_BOOTSTRAP: "true" };
  const eu = { RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688", REMOTE_REGIONS: "us:e:7688" };
  const us = { RAFT_PEERS: "e:e:7688", REMOTE_REGIONS: "eu:a:7688,eu:b:7688,eu:c:7688" };
  await nodes.start(["a", "b", "c"], { ...common, ...eu, REGION_ID: "eu" });
  await nodes.start(["e"], { ...common, ...us, REGION_ID: "us" });
  await nodes.time.advance(5_000);
  await transferToA(nodes);
  return nodes;
}

export async function startRegionNode(nodes: ConfiguredNodes, host: string, settings: Settings) {
  const store = await openRegionStore(new Map(), "nornicdb", nodes.time.clock({}));
  onTestFinished(() => store.dispose());
  const storage = store.storage as MemoryStorage;
  await nodes.start([host], { MODE: "multi_region", ...settings }, { storage });
}

export async function startStandalone(): Promise<ConfiguredNodes> {
  const nodes = new ConfiguredNodes();
  await nodes.start(["a"], { MODE: "standalone" });
  return nodes;
}

/** Creates a node, which fails if it is applied twice. Resolves to `ok` or the error code. */
export function create(nodes: ConfiguredNodes, host: string, id: string): Promise<string> {
  const command = encodeOperations([{ op: "put_node", id, if: { exists: false } }]);
  return nodes
    .node(host)
    .replicator.apply(command)
    .then(
      () => "ok",
      (error: ReplicationError) => error.code,
    );
}
