import { describe, expect, it } from "vitest";
import { TestCluster, TICKS } from "../../../../../test/support/cores/ha-standby.ts";

const DAMPING = 300;
const OTHER = { a: "b", b: "a" } as const;
type Id = keyof typeof OTHER;

/**
 * Causes an outage that lasts until the other node has taken over.
 * @returns its duration in ticks
 */
function outage(cluster: TestCluster, primary: Id): number {
  const heir = OTHER[primary];
  cluster.isolate(primary);
  cluster.arbiter.outcome = (from) => (from === primary ? "failed" : "answered");
  let ticks = 0;
  cluster.until(
    () => {
      ticks += 1;
      return cluster.view(heir).isLeader;
    },
    `${heir} takes over`,
    2_000,
  );
  cluster.cut.clear();
  cluster.arbiter.outcome = () => "answered";
  const follows = () =>
    cluster.stage(primary) === "streaming" &&
    cluster.state(primary).follow?.reportedInSync === true;
  cluster.until(follows, `${primary} streams`, 2_000);
  return ticks;
}

describe("damping", () => {
  it("HA-31 expires on a standby", () => {
    const cluster = new TestCluster(["a", "b"], {
      ticks: { ...TICKS, dampingTicks: DAMPING },
    }).bootstrap();
    const first = outage(cluster, "a");
    outage(cluster, "b");
    cluster.tick(DAMPING + 1);
    expect(outage(cluster, "a")).toBeLessThanOrEqual(first + TICKS.heartbeatTicks);
  });

  it("HA-31 lengthens the failover timeout after each short term, up to a limit, and resets it after a long one (FC-098)", () => {
    const cluster = new TestCluster(["a", "b"], {
      ticks: { ...TICKS, dampingTicks: DAMPING },
    }).bootstrap();
    const first = outage(cluster, "a");
    const ticks = [first];
    for (let round = 0; round < 7; round += 1) {
      outage(cluster, "b");
      ticks.push(outage(cluster, "a"));
    }
    const more = ticks.map((one) => (one - first) / TICKS.failoverTicks);
    expect(more).toEqual([0, 1, 2, 3, 4, 4, 4, 4]);

    cluster.tick(DAMPING + 1);
    outage(cluster, "b");
    cluster.tick(DAMPING + 1);
    expect(outage(cluster, "a")).toBeLessThanOrEqual(first + TICKS.heartbeatTicks);
  });
});
