import { describe, expect, it } from "vitest";
import {
  readScenarios,
  runScenario,
  TCK_DIRECTORY,
} from "../../test/support/cypher/tck-scenarios.js";

/** Rises with the engine and never falls. */
const PASSING_MIN = 3_897;

/** Scenarios that fail, by the beginning of their name, each with the reason. */
const KNOWN_FAILURES: ReadonlyMap<string, string> = new Map([]);

const scenarios = readScenarios();

describe("openCypher's conformance scenarios", () => {
  it("as many pass as ever did, and who fails is known", async () => {
    if (scenarios.length === 0) {
      console.warn(`No conformance scenarios in ${TCK_DIRECTORY}: TCK_DIR names another folder.`);
      return;
    }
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
