import { describe, expect, it } from "vitest";
import type { ReplicatorClient } from "../../../pkg/replication/index.ts";
import type { Machine } from "./machine.ts";
import { Script } from "./script.ts";

const MIB = 2 ** 20;
const WHOLE_LOG = {
  trailingEntries: 10_000,
  compactionThresholdEntries: 10_000,
  segmentBytesMax: 64 * MIB,
};

const clientOf = (machine: Machine) => machine.process?.client as ReplicatorClient;
const healthOf = (script: Script, machine: Machine) => script.ended(clientOf(machine).health());

/** Writes 2 MiB, then fills every disk. The leader's is last, so that no member can take over. */
async function fill(script: Script, leader: Machine): Promise<void> {
  for (let at = 0; at < 8; at += 1) await script.ended(script.write(leader, `k${at}`, MIB / 4));
  await script.elections(1);
  for (const { disk } of [...script.nodes.filter((one) => one !== leader), leader]) {
    disk.capacityBytes -= disk.freeBytes() - 8 * MIB;
    await script.elections(2);
  }
}

describe("DR-12 a leader with a nearly full disk", () => {
  it.each([1, 3])("compacts a log that no other member needs: %i voters", async (voters) => {
    const script = new Script({ ...WHOLE_LOG, voters });
    const { leader } = await script.start();
    await fill(script, leader);
    const health = await healthOf(script, leader);
    expect(health).toMatchObject({ isLeader: true, state: "read_only" });
    expect(health.logBytes).toBeLessThan(MIB);
  });

  it("keeps the log until a missing follower has caught up from it", async () => {
    const script = new Script(WHOLE_LOG);
    const { leader, followers } = await script.start();
    script.cutOff(followers[0] as Machine);
    await fill(script, leader);
    expect(await healthOf(script, leader)).toMatchObject({
      isLeader: true,
      state: "read_only",
      firstIndex: 1,
    });
    script.heal();
    await script.until("the follower has caught up", () => script.hasConverged());
    await script.elections(4);
    expect((await healthOf(script, leader)).logBytes).toBeLessThan(MIB);
  });
});
