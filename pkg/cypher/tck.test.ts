import { describe, expect, it } from "vitest";
import { requires } from "../../test/harness/prerequisites.js";
import { readScenarios, runScenario } from "../../test/support/cypher/tck-scenarios.js";

/** A ratchet: raise it as more scenarios pass, and never lower it. */
const PASSING_MIN = 3_897;

/** Expected failures by name prefix, each with its reason. */
const KNOWN_FAILURES: ReadonlyMap<string, string> = new Map([]);

describe("openCypher's conformance scenarios", requires("tck"), () => {
  it("the pass count does not regress, and every failure is a known one", async () => {
    const scenarios = readScenarios();
    const failures: { readonly name: string; readonly reason: string }[] = [];
    for (const scenario of scenarios) {
      const reason = await runScenario(scenario);
      if (reason !== undefined) failures.push({ name: scenario.name, reason });
    }
    const isKnown = (name: string) =>
      [...KNOWN_FAILURES.keys()].some((one) => name.startsWith(one));
    const surprises = failures.filter(({ name }) => !isKnown(name));
    console.info(`${scenarios.length - failures.length} of ${scenarios.length} scenarios pass`);
    expect(surprises.map(({ name, reason }) => `${name}: ${reason}`)).toEqual([]);
    expect(scenarios.length - failures.length).toBeGreaterThanOrEqual(PASSING_MIN);
  }, 120_000);
});
