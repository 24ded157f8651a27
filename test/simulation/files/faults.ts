/** What can happen to a world. Each is chosen with the same probability, unless it is listed twice. */

import Database from "better-sqlite3";
import { FOREIGN, LOG, STORE } from "./application.ts";
import type { Node } from "./node.ts";
import { raw } from "./system-calls.ts";
import type { World } from "./world.ts";

type Fault = (world: World, node: Node) => void;

/** A change that no event and no time shows. */
function flipByte(world: World, file: string): void {
  const bytes = raw.existsSync(file) ? raw.readFileSync(file) : Buffer.alloc(0);
  if (bytes.length === 0) return;
  bytes[world.random.below(bytes.length)] ^= 1;
  raw.writeFileSync(file, bytes);
}

function withReplica<T>({ replica }: Node, work: (database: Database.Database) => T): T {
  const database = new Database(replica.file);
  try {
    return work(database);
  } finally {
    database.close();
  }
}

/** The write that a volume had only in its cache. */
function loseWrite(world: World, { machine }: Node): void {
  const name = world.random.pick(["a", "b", "log", "merged"]);
  const file = machine.at(`data/${name}`);
  const changedMs = raw.existsSync(file) && machine.times.get(raw.lstatSync(file).ino)?.ctimeMs;
  if (changedMs && changedMs > machine.aliveMs - 30_000) flipByte(world, file);
}

/** An empty directory takes the place of a mounted one, without an event. */
function unmount(world: World, node: Node): void {
  const { machine, instance } = node;
  const point = machine.at(world.random.pick(["data", "data/volume"]));
  if (!machine.mounts.has(point) || !raw.existsSync(point) || instance?.isServing === false) return;
  world.unmounts += 1;
  world.count("unmount");
  if (instance) instance.hasLostDirectory = true;
  raw.renameSync(point, machine.at(`unmounted-${world.unmounts}`));
  raw.mkdirSync(point);
  for (const one of machine.mounts.keys()) if (one.startsWith(point)) machine.mounts.delete(one);
}

/** In one of the member's next system calls. */
const soon =
  (fault: Fault): Fault =>
  (world, node) =>
    world.atCall(node, world.random.below(world.random.pick([10, 300])), () => fault(world, node));

const ofLeader =
  (fault: Fault): Fault =>
  (world) =>
    fault(world, world.leader);

const crash: Fault = (world, node) => {
  world.count("crash");
  world.takeDown(node, () => node.crash());
};

export const FAULTS: Readonly<Record<string, Fault>> = {
  "a node crashes": soon(crash),
  "the leader crashes": ofLeader(soon(crash)),
  "the leader crashes, and is replaced": (world, node) =>
    ofLeader(soon((_, leader) => [crash(world, leader), world.elect(node)]))(world, node),
  "the leader crashes, and leads again after another one": (world, node) => {
    const { leader, time } = world;
    world.takeDown(leader, () => leader.crash(), 1_000);
    world.elect(node);
    time.after(950, () => world.elect(leader));
  },
  "the leader is replaced": (world, node) => world.elect(node),
  "the application crashes": ({ leader }) => leader.endInstance(),
  "a node stops": (world, node) => world.takeDown(node, () => node.stop()),
  "the leader hands over": (world, node) => {
    const { leader } = world;
    if (leader.member) void leader.settle().then(() => world.elect(node));
  },
  "the power fails": (world, node) => {
    if (node.member === undefined) return;
    crash(world, node);
    node.machine.bootId += 1;
    loseWrite(world, node);
  },
  // Only held output promises anything then.
  "the leader's volume loses its cache, and is mounted again": (world) => {
    const { leader } = world;
    if (!leader.instance || world.purpose !== "response" || !leader.hasTold) return;
    crash(world, leader);
    loseWrite(world, leader);
  },
  "a directory is unmounted": soon(unmount),
  "a directory of the leader is unmounted": ofLeader(soon(unmount)),
  "a directory is unmounted during a start": (world, node) => {
    world.elect(node);
    soon(unmount)(world, node);
  },
  "the log fails": (world) => {
    world.log.condition = world.random.pick(["full", "no quorum"] as const);
    world.later(() => Object.assign(world.log, { condition: "working" }));
  },
  "the leader has too little space for a large file": (world) => {
    const { machine } = world.leader;
    machine.freeBytes = 30_000;
    world.later(() => Object.assign(machine, { freeBytes: 2 ** 40 }));
  },
  "a listed volume is full": (world, { machine }) => {
    machine.isFull = true;
    world.later(() => Object.assign(machine, { isFull: false }));
  },
  "an outside process keeps writing or touching a file": (world) => {
    world.outsidePath = world.random.pick([FOREIGN, LOG, STORE]);
    world.later(() => Object.assign(world, { outsidePath: undefined }));
  },
  // A start reads the files that were patched since the last one, and trusts the stamps of the others.
  "a patched file of a follower becomes corrupt": (world, node) => {
    if (node === world.leader || !node.replica.hasFiles) return;
    const query = `SELECT 1 FROM _nornic_files
      WHERE log_index > ? AND path = 'data/${STORE}' AND instr(content, '"pieces":')`;
    if (!withReplica(node, (one) => one.prepare(query).get(node.checkedIndex))) return;
    world.count("corrupt disk");
    flipByte(world, node.machine.at(`data/${STORE}`));
    world.later(() => world.elect(node));
  },
  "a block of a follower's replica becomes corrupt": (world, node) => {
    if (node === world.leader || !node.replica.hasFiles) return;
    const change = `UPDATE _nornic_file_pieces SET bytes = CAST(zeroblob(length(bytes)) AS BLOB)
      WHERE id = (SELECT max(id) FROM _nornic_file_pieces WHERE bytes IS NOT NULL)`;
    node.replica.isCorrupt ||= withReplica(node, (one) => one.prepare(change).run().changes > 0);
    world.later(() => world.elect(node));
  },
};
