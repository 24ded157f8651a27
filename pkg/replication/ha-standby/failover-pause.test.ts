import { describe, expect, it } from "vitest";
import { SimDisk, seededRandom, VirtualTime } from "../../../test/support/index.ts";
import type { NodeId } from "../../base/index.ts";
import { noMetrics, silentLogger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import { FailoverPause, type FailoverPauseHost } from "./failover-pause.ts";

const HOUR_MS = 3_600_000;

async function world() {
  const time = new VirtualTime();
  const disk = new SimDisk({ time, random: seededRandom(5) });
  await disk.makeDirectory("/data");
  const deps = { fileSystem: disk, directory: "/data", clock: time, logger: silentLogger };
  const open = (
    response: Awaited<ReturnType<FailoverPauseHost["others"]>>[number]["response"] = null,
  ) => {
    const pause = FailoverPause.open({ ...deps, metrics: noMetrics });
    const held: boolean[] = [];
    const others = async () => [{ node: "b" as NodeId, response }];
    pause.bind({ hold: (on) => held.push(on), others });
    return { pause, held };
  };
  return { time, disk, open };
}

describe("a pause of automatic failover", () => {
  it("HB-70 survives a power loss, and expires", async () => {
    const { time, disk, open } = await world();
    const first = open();
    await first.pause.handlers["pause failover"]({ for_ms: HOUR_MS });
    expect(first.held).toEqual([false, true]);
    disk.crash({ keepPercent: 0 });
    const second = open();
    expect(second.held).toEqual([true]);
    await time.advance(HOUR_MS - 1);
    second.pause.tick();
    expect(second.pause.untilMs).not.toBeNull();
    await time.advance(1);
    second.pause.tick();
    expect([second.pause.untilMs, second.held]).toEqual([null, [true, false]]);
  });

  it("HB-70 names the nodes that failed, and can be ended early", async () => {
    const { disk, open } = await world();
    const { pause, held } = open(new ReplicationError("COMMIT_UNKNOWN", "b did not answer"));
    const paused = await pause.handlers["pause failover"]({ for_ms: HOUR_MS });
    expect(paused).toMatchObject({ failed: [{ node: "b", reason: "b did not answer" }] });
    await pause.handlers["resume failover"]({});
    expect([pause.untilMs, held.at(-1)]).toEqual([null, false]);
    disk.crash({ keepPercent: 0 });
    expect(open().held).toEqual([false]);
  });

  it("HB-70 lasts at most seven days", async () => {
    const { open } = await world();
    const { pause, held } = open();
    for (const for_ms of [0, 169 * HOUR_MS, "1h", 1.5]) {
      expect(() => pause.handlers["pause failover"]({ for_ms })).toThrow(/from 1 ms to 7 days/);
    }
    expect(held).toEqual([false]);
  });
});
