import { describe, expect, it } from "vitest";
import { encodeOperations } from "../../pkg/storage/index.ts";
import { seededRandom } from "../support/index.ts";
import { Deployment } from "./accidents/deployment.ts";
import type { Layout, Settings } from "./accidents/layout.ts";
import type { Machine } from "./accidents/machine.ts";
import { runScenario } from "./accidents/run.ts";
import { World } from "./accidents/world.ts";

const LAYOUTS: readonly Layout[] = [
  { mode: "raft", groups: [["a", "b", "c"]], compacts: false },
  { mode: "ha_standby", groups: [["a", "b"]], arbiter: "witness", compacts: false },
  { mode: "multi_region", groups: [["eu1", "eu2", "eu3"], ["us1"]], compacts: false },
];
const PATIENT = { timeoutMs: 60_000 };

type Process = NonNullable<Machine["process"]>;
type Script = (
  world: World,
  leader: Process,
  follower: Process,
  machines: readonly Machine[],
) => Promise<void>;

const put = ({ replicator }: Process, value: number) =>
  replicator.apply(encodeOperations([{ op: "put_node", id: "k", properties: { value } }]));

describe.each(LAYOUTS)("$mode", (layout) => {
  async function play(settings: Settings, script: Script): Promise<void> {
    const { violations } = await runScenario(new World(layout, seededRandom(1)), async (world) => {
      const deployment = await Deployment.create(world, "own");
      for (const one of deployment.machines) one.settings = { ...one.settings, ...settings };
      await deployment.bootstrap();
      await deployment.awaitLeaders(10_000);
      const find = (leads: boolean) =>
        deployment.machines.find(({ isLeader }) => isLeader === leads)?.process as Process;
      await put(find(true), 1);
      await world.sleep(2_000);
      await script(world, find(true), find(false), deployment.machines);
    });
    expect(violations.filter(({ invariant }) => invariant === "error")).toEqual([]);
  }

  it("DR-15 a leader whose applyBatch hangs transfers leadership", () =>
    play({ NORNICDB_CLUSTER_APPLY_TIMEOUT: "2s" }, async (world, leader, follower) => {
      leader.store.storage.applyBatch = () => new Promise(() => {});
      put(leader, 2).catch(() => {});
      await world.sleep(5_000);
      expect(await leader.replicator.health()).toMatchObject({
        isLeader: false,
        state: "unavailable",
        reason: expect.stringContaining("the state machine is stalled"),
      });
      await put(follower, 3);
    }));

  it("a node that had no leader is ready as soon as it has one", () =>
    play({}, async (world, _, follower, machines) => {
      const others = machines.filter(({ process }) => process !== follower);
      const events: { kind: string; at: number; state?: string }[] = [];
      follower.replicator.onEvent((event) => events.push(event));
      for (const one of others) await one.stop("crash");
      await world.sleep(30_000);
      for (const one of others) await one.start();
      await world.sleep(30_000);
      const states = events.filter(({ kind }) => kind === "state");
      const outage = layout.mode === "ha_standby" ? "read_only" : "unavailable";
      expect(states.map(({ state }) => state)).toEqual([outage, "ready"]);
      expect(states[1].at).toBe(events.findLast(({ kind }) => kind === "leader")?.at);
    }));

  it("a replica whose repair is blocked reports the cause", () =>
    play({ NORNICDB_SET_ASIDE_MAX_BYTES: "1" }, async (world, leader, follower) => {
      // The copy that this keeps exceeds the bound.
      await leader.replicator.order("reseed", { node_id: follower.replicator.nodeId() }, PATIENT);
      const { storage } = follower.store;
      const applyBatch = storage.applyBatch.bind(storage);
      storage.applyBatch = (entries) =>
        applyBatch(entries.map((entry) => ({ ...entry, kind: "noop" })));
      await put(leader, 2);
      await world.sleep(1_000);
      storage.applyBatch = applyBatch;
      await leader.replicator.order("verify", {}, PATIENT);
      const { state, reason } = await follower.replicator.health();
      expect(reason).toMatch(/^the repair of this node has stopped.*nornicctl set-aside/);
      expect(state).toBe("unavailable");
    }));
});
