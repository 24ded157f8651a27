import { describe, expect, it } from "vitest";
import { familiesOf, generateSchedule } from "../../support/schedules/generate.ts";
import { parseOptions, selectSchedules } from "../../support/schedules/options.ts";
import { LANGUAGES, LEADER_CHANGE, TOPOLOGIES } from "../../support/schedules/schedule.ts";

describe.each(LANGUAGES)("%s schedules", (language) => {
  it("depend only on the seed and the topology", () => {
    const text = (seed: number) => JSON.stringify(generateSchedule(seed, language, "two-nodes"));
    expect(text(7)).toBe(text(7));
    expect(text(7)).not.toBe(text(8));
  });

  it.each(TOPOLOGIES)("cover every family and order every step once on %s", (topology) => {
    const schedules = selectSchedules(language, topology, { seed: 1, count: 100 });
    const families = familiesOf(language, topology).map(({ name }) => name);
    expect(new Set(schedules.map(({ family }) => family))).toEqual(new Set(families));
    for (const { transactions, order } of schedules) {
      const entries = transactions.flatMap(({ steps }, index) => steps.map(() => index));
      const change = topology === "leader-change" ? [LEADER_CHANGE] : [];
      expect(order.toSorted()).toEqual([...entries, ...change]);
      const usesHttp = transactions.some(({ steps }) => steps[0]?.commands !== undefined);
      expect(usesHttp).toBe(topology === "http");
      if (topology === "two-nodes") expect(transactions[0]?.node).not.toBe(transactions[1]?.node);
    }
  });
});

it.each([
  [["--count", "0"], "--count: expected an integer of at least 1; got 0"],
  [["--seed", "x"], "--seed: expected an integer"],
  [["--mode", "raft,async"], "--mode: expected one of raft, pair; got async"],
  [["--language", "cypher", "--family", "queue"], "--family: expected one of properties"],
  [["--seeds", "1"], "Unknown option"],
])("the command rejects %j", (args, message) => {
  expect(() => parseOptions(args)).toThrow(message);
});
