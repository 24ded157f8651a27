import { readFileSync } from "node:fs";
import { expect, it } from "vitest";
import { PROBLEM_KINDS } from "../../../pkg/replication/catalogue.ts";
import { clusterProblems } from "../../../pkg/replication/health/cluster.ts";
import { needsAttention } from "../../../pkg/replication/health/verdict.ts";
import type { Health } from "../../../pkg/replication/index.ts";
import { seededRandom } from "../../support/index.ts";
import { repeated, runsOf } from "../../support/lane-sampling.ts";
import type { ConfiguredNodes } from "../raft/configured-nodes.ts";
import {
  create,
  cutOff,
  pairSettings,
  startPair,
  startRaft,
  startRegions,
  startStandalone,
} from "./deployments.ts";

/** Longer than a watch of the arbiter and its timeout, which detect a silent one last. */
const DETECTION_MS = 20_000;
const RAFT = { RAFT_BOOTSTRAP: "once", RAFT_PEERS: "a:a:7688,b:b:7688,c:c:7688" };
const THREE = { HA_PEERS: RAFT.RAFT_PEERS };
const OTHER_SECRET = { SECRET: "the secret of some other deployment" };

type Pair = Awaited<ReturnType<typeof startPair>>;

interface Layout {
  readonly name: string;
  /** One letter each; `w` is the witness. */
  readonly hosts: string;
  start(): Promise<ConfiguredNodes>;
  /** For a restart. */
  readonly settings?: Readonly<Record<string, string>>;
}

const pair = (name: string, hosts: string, more = {}): Layout => ({
  name,
  hosts,
  start: () => startPair(more),
  settings: pairSettings({ ...more, HA_ROLE: "standby" }),
});

const LAYOUTS: readonly Layout[] = [
  { name: "raft", hosts: "abc", start: startRaft, settings: RAFT },
  pair("pair", "abw"),
  pair("two standbys", "abcw", THREE),
  pair("pair without an arbiter", "ab", { HA_ARBITER: "peer" }),
  { name: "regions", hosts: "ab", start: startRegions },
  { name: "standalone", hosts: "a", start: startStandalone },
];

/** What `doctor` finds on a node: the codes of the problems that fail it. */
async function verdict(nodes: ConfiguredNodes, host: string): Promise<string[]> {
  const own = await nodes.health(host);
  const diagnostics = await nodes.run(nodes.node(host).replicator.order("accounts", {}));
  const reports = Object.values<{ health?: Health }>(Object(diagnostics)).flatMap(
    ({ health }) => health ?? [],
  );
  const problems = clusterProblems(
    own,
    reports,
    own.peers.map(({ id }) => id),
  );
  return problems.filter(needsAttention).map(({ code }) => code);
}

/** Each injects a fault into one host, and returns its repair. */
const FAULTS = {
  async cut(nodes: ConfiguredNodes, host: string, { hosts }: Layout) {
    cutOff(nodes, host, hosts.replace(host, ""));
    return async () => {
      for (const peer of hosts.replace(host, "")) {
        nodes.network.setLink(host, peer, { cut: false });
        nodes.network.setLink(peer, host, { cut: false });
      }
    };
  },
  async full(nodes: ConfiguredNodes, host: string) {
    const disk = nodes.disk(host);
    const { capacityBytes } = disk;
    disk.capacityBytes = 4 * 1024 * 1024;
    return async () => void Object.assign(disk, { capacityBytes });
  },
  async killed(nodes: ConfiguredNodes, host: string, { settings = {} }: Layout) {
    if (host === "w") (nodes as Pair).witness.crash("kill");
    else nodes.kill(host);
    return () => (host === "w" ? (nodes as Pair).startWitness() : nodes.start([host], settings));
  },
  async secret(nodes: ConfiguredNodes, host: string, { settings = {} }: Layout) {
    await nodes.start([host], { ...settings, ...OTHER_SECRET });
    return () => nodes.start([host], settings);
  },
};

function faultsOf({ hosts, settings }: Layout, host: string): readonly (keyof typeof FAULTS)[] {
  if (host === "w") return ["cut", "killed"];
  if (settings !== undefined) return ["cut", "full", "killed", "secret"];
  return hosts.length > 1 ? ["cut"] : ["full"];
}

const FIRST_SEED = Number(process.env.SIM_FIRST ?? 0);
const SEEDS = Array.from({ length: runsOf(48) }, (_, at) => FIRST_SEED + at);

it.each(SEEDS)(
  "DR-42 every node passes a working deployment, and no other: seed %i",
  async (seed) => {
    const random = seededRandom(`problems-${seed}`);
    const layout = LAYOUTS[seed % LAYOUTS.length] as Layout;
    const nodes = await layout.start();
    const members = [...layout.hosts.replace("w", "")];
    for (const host of members) expect(await verdict(nodes, host), layout.name).toEqual([]);
    const faults = random
      .shuffle([...layout.hosts])
      .slice(0, 1 + random.below(2))
      .map((host) => [random.pick(faultsOf(layout, host)), host] as const);
    const incident = `${layout.name}: ${faults.join(" ")}`;
    // Two nodes with the same other secret are a working pair.
    const isBroken = faults.filter(([name]) => name === "secret").length < layout.hosts.length;
    const repairs = [];
    for (const [name, host] of faults) repairs.push(await FAULTS[name](nodes, host, layout));
    await nodes.time.advance(DETECTION_MS);
    for (const host of members.filter((one) => nodes.node(one) !== undefined))
      expect((await verdict(nodes, host)).length > 0, `${incident}, on ${host}`).toBe(isBroken);
    for (const repair of repairs) await repair();
    // A host that has sent wrong secrets stays blocked for up to 10 s.
    await nodes.time.advance(DETECTION_MS + (incident.includes("secret") ? 10_000 : 0));
    for (const host of members) expect(await verdict(nodes, host), `after ${incident}`).toEqual([]);
  },
);

it.each(repeated(["b"], ["a", "b", "ab"]))(
  "DR-21 an arbiter that is lost to %s leaves no tolerance there",
  async (hosts) => {
    const nodes = await startPair();
    cutOff(nodes, "w", hosts);
    await nodes.time.advance(2 * DETECTION_MS);
    for (const host of "ab") expect(await verdict(nodes, host)).toContain("arbiter_unreachable");
    for (const host of hosts) {
      expect(await nodes.health(host)).toMatchObject({
        healthy: true,
        faultTolerance: { now: "no loss of a node" },
      });
      expect(nodes.events.filter((line) => line === `${host} problem_persists`)).toHaveLength(1);
    }
    nodes.kill(hosts === "a" ? "b" : "a");
    await nodes.time.advance(12_000);
    expect(await nodes.run(create(nodes, hosts === "a" ? "a" : "b", "k"))).not.toBe("ok");
  },
);

it("a node without a quorum is unavailable, and emits that state and its end", async () => {
  const nodes = await startRaft();
  const states: string[] = [];
  nodes.node("a").replicator.onEvent((event) => event.kind === "state" && states.push(event.state));
  nodes.kill("b");
  await nodes.time.advance(1_000);
  expect(await nodes.health("a")).toMatchObject({
    state: "ready",
    faultTolerance: { now: "no loss of a node" },
  });
  nodes.kill("c");
  await nodes.time.advance(DETECTION_MS);
  expect(await nodes.health("a")).toMatchObject({ state: "unavailable", healthy: false });
  await nodes.start(["b"], RAFT);
  await nodes.time.advance(10_000);
  expect(states).toEqual(["unavailable", "ready"]);
  expect(nodes.events).toContain("a problem_ended");
});

it("a wrong secret is named for as long as the members respond", async () => {
  const nodes = await startRaft();
  await nodes.start(["c"], { ...RAFT, ...OTHER_SECRET });
  const refusals = async () => (await nodes.health("c")).peers.map(({ refusal }) => refusal);
  const secret = expect.stringContaining("secrets differ");
  for (let round = 0; round < 5; round += 1) {
    await nodes.time.advance(3_000);
    expect(await refusals()).toEqual([secret, secret]);
  }
  nodes.kill("a");
  await nodes.time.advance(10_000);
  expect(await refusals()).toEqual([undefined, secret]);
});

it("a leader that does not return its report is unknown", async () => {
  const nodes = await startRaft();
  expect(clusterProblems(await nodes.health("b"), [])).toMatchObject([
    { severity: "unknown", subject: "a" },
  ]);
});

it("the reference lists every problem with its severity and check", () => {
  const page = readFileSync("docs/reference/problems.md", "utf8");
  const rows = [...page.matchAll(/^\| `(\w+)` \| (\w+) \|(?: `(\w+)`)? \|/gm)];
  expect(rows.map((row) => row.slice(1))).toEqual(
    Object.entries(PROBLEM_KINDS).map(([code, { severity, check }]) => [code, severity, check]),
  );
});
