import { describe, expect, it } from "vitest";
import { Lab, TICKS } from "./testing.js";

const DAMPING = 300;
const OTHER = { a: "b", b: "a" } as const;
type Id = keyof typeof OTHER;

/**
 * Causes an outage that lasts until the other node has taken over.
 * @returns its duration in ticks
 */
function blip(lab: Lab, primary: Id): number {
  const heir = OTHER[primary];
  lab.isolate(primary);
  lab.arbiter.fate = (from) => (from === primary ? "failed" : "answered");
  let ticks = 0;
  lab.until(
    () => {
      ticks += 1;
      return lab.view(heir).isLeader;
    },
    `${heir} takes over`,
    2_000,
  );
  lab.cut.clear();
  lab.arbiter.fate = () => "answered";
  const follows = () =>
    lab.stage(primary) === "streaming" && lab.state(primary).follow?.told === true;
  lab.until(follows, `${primary} streams`, 2_000);
  return ticks;
}

describe("damping", () => {
  it("HA-31 lengthens the failover timeout after each short term, up to a limit, and resets it after a long one (FC-098)", () => {
    const lab = new Lab(["a", "b"], { ticks: { ...TICKS, dampingTicks: DAMPING } }).found();
    const first = blip(lab, "a");
    const ticks = [first];
    for (let round = 0; round < 7; round += 1) {
      blip(lab, "b");
      ticks.push(blip(lab, "a"));
    }
    const more = ticks.map((one) => (one - first) / TICKS.failoverTicks);
    expect(more).toEqual([0, 1, 2, 3, 4, 4, 4, 4]);

    lab.tick(DAMPING + 1);
    blip(lab, "b");
    lab.tick(DAMPING + 1);
    expect(blip(lab, "a")).toBeLessThanOrEqual(first + TICKS.heartbeatTicks);
  });
});
