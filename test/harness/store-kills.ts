/** Kills the writers of `Stores` at random points, and checks what each next instance finds. */

import { rmSync } from "node:fs";
import { repeated, scaled } from "../support/lane-sampling.ts";
import { type Instance, STORES, Stores } from "./stores.ts";

export const STYLES = [
  "WAL",
  "WAL, two processes",
  "WAL, a second writer dies",
  "WAL, exclusive",
  "WAL, size limit",
  "WAL, truncated",
  "WAL, vacuumed",
  "WAL, reopened",
  "WAL, spills",
  "WAL, encrypted",
  "rollback",
  "rollback, exclusive",
  "rollback, encrypted",
  "LevelDB",
  "replaced file",
  "rotated log",
  "index and photos",
];
/** With six kills in a round, the full scale has 216. */
const ROUNDS = scaled(1, 2);

const KILLS = {
  /** In a cluster, another member runs the next instance. A single node continues with its disk. */
  async member(instance: Instance) {
    await instance.killMember();
    instance.machine.run(STORES);
  },
  /** The same member runs the next instance. */
  async instance(instance: Instance) {
    instance.kill();
  },
  /** The next instance has only what the log has. */
  async volume(instance: Instance) {
    await instance.killMember();
    rmSync(instance.machine.at("stores"), { recursive: true });
    instance.machine.run(STORES);
  },
};

async function survive(stores: Stores, kills: readonly (keyof typeof KILLS)[]): Promise<void> {
  for (const machine of stores.machines) machine.run(STORES);
  let instance = await stores.next();
  for (let round = 0; round < ROUNDS; round += 1)
    for (const kill of kills) {
      await stores.advance(instance);
      await KILLS[kill](instance);
      instance = await stores.next();
    }
}

export async function surviveInCluster(styles: readonly string[]): Promise<void> {
  const stores = await Stores.create("raft", styles);
  await survive(stores, repeated(["member"], ["member", "instance", "member", "member"]));
}

export async function surviveOnOneNode(styles: readonly string[]): Promise<void> {
  await survive(await Stores.create("standalone", styles), ["member", "volume"]);
}
