import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { ChildNode } from "./child-node.js";
import { fill } from "./fill.js";
import { type Door, openDoor } from "./gateway.js";
import { freePorts } from "./launcher/free-ports.js";
import type { WantedNode } from "./serve-node.js";
import type { Disturbance, StartTestClusterOptions, TestCluster } from "./test-server.js";

/** A failed leader is missed after so long: a test should not wait as long as production may. */
const TIMES = {
  "cluster.raft.election_timeout": "500ms",
  "cluster.raft.heartbeat_timeout": "50ms",
  "cluster.raft.leader_lease_timeout": "250ms",
};
const LOOK_AGAIN_MS = 10;
const SIZES: readonly number[] = [3, 5, 7];

interface Member {
  readonly name: string;
  /** Where the others reach it. */
  readonly address: string;
  settings: WantedNode["settings"];
  /** Missing while it is killed. */
  node?: ChildNode | undefined;
  isCutOff: boolean;
}

/** @param remove - deletes the folder if it is temporary */
export async function startCluster(
  options: StartTestClusterOptions,
  folder: string,
  remove: () => void,
): Promise<TestCluster> {
  const { nodes, cypher, snapshot, seed = 1 } = options;
  if (!SIZES.includes(nodes))
    throw new RangeError(`nodes: ${SIZES.join(", ")} are possible, not ${nodes}`);
  if (!Number.isSafeInteger(seed))
    throw new RangeError(`seed: a whole number is needed, not ${seed}`);
  const temporary = options.dataDir === undefined ? folder : undefined;
  const ports =
    temporary === undefined ? await keptPorts(folder, nodes) : await freePorts(3 * nodes);
  const members = plan(nodes, folder, ports);
  const reachable = () =>
    members.find(({ node, isCutOff }) => node !== undefined && !isCutOff)?.node;
  const urlOf = (kind: "bolt" | "http") => () => {
    const url = reachable()?.[kind];
    return url === undefined ? undefined : new URL(url);
  };
  const doors = { bolt: await openDoor(urlOf("bolt")), http: await openDoor(urlOf("http")) };
  const cluster = new Cluster(members, { temporary, seed, remove, doors });
  try {
    if (snapshot === undefined) await cluster.heal();
    else await cluster.grow(snapshot);
    await fill(cluster.http, cypher);
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/**
 * The members of a cluster that is kept know each other by their addresses: it goes on with the ports
 * that it had.
 */
async function keptPorts(folder: string, nodes: number): Promise<readonly number[]> {
  const file = path.join(folder, "ports.json");
  if (existsSync(file)) {
    const kept = JSON.parse(readFileSync(file, "utf8")) as readonly number[];
    if (kept.length === 3 * nodes) return kept;
    throw new RangeError(`nodes: ${folder} holds a cluster of ${kept.length / 3}, not ${nodes}`);
  }
  const ports = await freePorts(3 * nodes);
  mkdirSync(folder, { recursive: true });
  writeFileSync(file, JSON.stringify(ports));
  return ports;
}

/** Ports stay the same when a node is started again, so that drivers find it. */
function plan(count: number, folder: string, ports: readonly number[]): readonly Member[] {
  const at = (kind: number, node: number) => `127.0.0.1:${ports[kind * count + node]}`;
  const names = Array.from({ length: count }, (_, node) => `n${node + 1}`);
  const peers = names.map((name, node) => `${name}:${at(0, node)}`).join(",");
  return names.map((name, node) => ({
    name,
    address: at(0, node),
    isCutOff: false,
    settings: {
      ...TIMES,
      data_dir: path.join(folder, name),
      "cluster.mode": "raft",
      "cluster.node_id": name,
      "cluster.bind_addr": at(0, node),
      "cluster.raft.peers": peers,
      "cluster.raft.bootstrap": "true",
      "bolt.addr": at(1, node),
      "http.addr": at(2, node),
    },
  }));
}

interface ClusterParts {
  readonly temporary: string | undefined;
  readonly seed: number;
  readonly remove: () => void;
  readonly doors: { readonly bolt: Door; readonly http: Door };
}

class Cluster implements TestCluster {
  readonly bolt: string;
  readonly http: string;
  readonly #members: readonly Member[];
  readonly #parts: ClusterParts;
  readonly #draw: (below: number) => number;
  #closing: Promise<void> | undefined;

  constructor(members: readonly Member[], parts: ClusterParts) {
    this.#members = members;
    this.#parts = parts;
    this.#draw = drawing(parts.seed);
    this.bolt = `neo4j://${parts.doors.bolt.address}`;
    this.http = `http://${parts.doors.http.address}`;
  }

  async leader(): Promise<string> {
    return (await this.#leader()).name;
  }

  async kill(name?: string): Promise<string> {
    const member = name === undefined ? await this.#leader() : this.#named(name);
    await member.node?.kill();
    member.node = undefined;
    return member.name;
  }

  async cutOff(name?: string): Promise<string> {
    const member = name === undefined ? await this.#leader() : this.#named(name);
    member.node?.cut();
    member.isCutOff = true;
    return member.name;
  }

  async heal(): Promise<void> {
    await Promise.all(this.#members.map((member) => this.#start(member)));
    await this.#inTouch();
  }

  /** The first node begins with what the snapshot holds; the others join it. */
  async grow(snapshot: string): Promise<void> {
    const [first, ...others] = this.#members as [Member, ...Member[]];
    const alone = { "cluster.raft.peers": "", "cluster.raft.bootstrap": "false" };
    const founder = { settings: { ...first.settings, ...alone }, snapshot };
    first.node = await ChildNode.start(founder, this.#parts.temporary);
    const { clusterId, http } = first.node;
    for (const member of this.#members)
      member.settings = { ...member.settings, ...alone, "cluster.raft.cluster_id": clusterId };
    await this.#leader();
    for (const member of others) {
      await this.#start(member);
      const added = await fetch(`${http}/admin/cluster/add`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ node_id: member.name, address: member.address }),
      });
      if (!added.ok) throw new Error(`${member.name} cannot join: ${await added.text()}`);
    }
    await this.#inTouch();
  }

  async disturb(): Promise<Disturbance> {
    await this.heal();
    const leader = await this.leader();
    const followers = this.#members.map(({ name }) => name).filter((name) => name !== leader);
    // Who leads is chance, whether the leader is met is not.
    const wasLeader = this.#draw(2) === 0;
    const follower = followers[this.#draw(followers.length)] as string;
    const kind = this.#draw(2) === 0 ? "killed" : "cut off";
    const node = wasLeader ? leader : follower;
    await (kind === "killed" ? this.kill(node) : this.cutOff(node));
    return { kind, node, wasLeader };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    const { doors, temporary, remove } = this.#parts;
    doors.bolt.close();
    doors.http.close();
    // What is deleted anyway need not be put in order.
    const stop = ({ node }: Member) => (temporary === undefined ? node?.close() : node?.kill());
    await Promise.all(this.#members.map(stop));
    remove();
  }

  #named(name: string): Member {
    const found = this.#members.find((member) => member.name === name);
    if (found !== undefined) return found;
    const names = this.#members.map((member) => member.name).join(", ");
    throw new RangeError(`node: there are ${names}, not ${name}`);
  }

  async #start(member: Member): Promise<void> {
    member.node?.heal();
    member.isCutOff = false;
    member.node ??= await ChildNode.start({ settings: member.settings }, this.#parts.temporary);
  }

  async #leader(): Promise<Member> {
    for (;;) {
      for (const member of this.#members) {
        if (member.node === undefined || member.isCutOff) continue;
        if (await isOk(`${member.node.http}/leader`)) return member;
      }
      await pause(LOOK_AGAIN_MS);
    }
  }

  /** Until the leader hears every node, and every node knows the leader. */
  async #inTouch(): Promise<void> {
    for (const { node } of this.#members) {
      while (
        !(await isOk(`${node?.http}/readyz`)) ||
        !(await isOk(`${node?.http}/cluster/health`))
      ) {
        await pause(LOOK_AGAIN_MS);
      }
    }
  }
}

async function isOk(url: string): Promise<boolean> {
  const answer = await fetch(url).catch(() => undefined);
  await answer?.arrayBuffer().catch(() => {});
  return answer?.ok === true;
}

/** Mulberry32: small, and the same everywhere. */
function drawing(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % below;
  };
}
