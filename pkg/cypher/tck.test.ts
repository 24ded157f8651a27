import { describe, expect, it } from "vitest";
import { requires } from "../../test/harness/prerequisites.js";
import { readScenarios, runScenario } from "../../test/support/cypher/tck-scenarios.js";

/** Rises with the engine and never falls. */
const PASSING_MIN = 3_897;

/** Scenarios that fail, by the beginning of their name, each with the reason. */
const KNOWN_FAILURES: ReadonlyMap<string, string> = new Map([]);

describe("openCypher's conformance scenarios", requires("tck"), () => {
  it("as many pass as ever did, and who fails is known", async () => {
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
