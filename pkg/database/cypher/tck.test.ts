import { describe, expect, it } from "vitest";
import { requires } from "../../../test/harness/prerequisites.ts";
import {
  inProcess,
  readScenarios,
  runScenario,
} from "../../../test/support/cypher/tck-scenarios.ts";
import { CACHES } from "../../../test/support/cypher/test-graph.ts";
import { scaled } from "../../../test/support/lane-sampling.ts";

/** A ratchet: raise it as more scenarios pass, and never lower it. */
const PASSING_MIN = 3_897;

/** Expected failures by name prefix, each with its reason. */
const KNOWN_FAILURES: ReadonlyMap<string, string> = new Map([]);

describe("openCypher's conformance scenarios", requires("tck"), () => {
  it.each(Object.entries(CACHES))(
    "pass with the read cache %s, except for known failures",
    async (setting, cache) => {
      const interval = setting === "on" ? 1 : scaled(8, 1);
      const scenarios = readScenarios().filter((_, at) => at % interval === 0);
      const failures: { readonly name: string; readonly reason: string }[] = [];
      for (const scenario of scenarios) {
        const reason = await runScenario(scenario, (procedures) => inProcess(procedures, cache));
        if (reason !== undefined) failures.push({ name: scenario.name, reason });
      }
      const isKnown = (name: string) =>
        [...KNOWN_FAILURES.keys()].some((one) => name.startsWith(one));
      const surprises = failures.filter(({ name }) => !isKnown(name));
      console.info(`${scenarios.length - failures.length} of ${scenarios.length} scenarios pass`);
      expect(surprises.map(({ name, reason }) => `${name}: ${reason}`)).toEqual([]);
      expect(scenarios.length - failures.length).toBeGreaterThanOrEqual(PASSING_MIN / interval);
    },
    300_000,
  );
});
