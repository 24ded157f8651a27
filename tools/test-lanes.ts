/** Assigns every test file to a project, and by its recorded CPU time to the quick or slow lane. */

import { recordedTimes } from "./test-times.mjs";

export const PROJECT_FILES = {
  unit: [
    "{pkg,cmd,console,tools}/**/*.test.ts",
    "test/contract/**/*.test.ts",
    "test/compat/formats/*.test.ts",
  ],
  simulation: ["test/simulation/**/*.test.ts", "test/support/**/*.test.ts"],
  scenario: ["test/scenario/*.test.ts"],
  compat: ["test/{compat,types}/*.test.ts"],
  guarantees: ["test/guarantees/*.test.ts", "test/integration/routes/*.test.ts"],
  integration: ["test/integration/**/*.test.ts", "!test/integration/routes/*.test.ts"],
};

/** The same division, for a known path. */
const UNIT = /^(?!test\/)|^test\/(contract|compat\/formats)\//;
const SIMULATION = /^test\/(simulation|support)\//;
const INTEGRATION = /^test\/integration\/(?!routes\/)/;

/** The most CPU seconds of a quick file. Tests of servers get less, because they also wait. */
const QUICK_SECONDS = 2;
const QUICK_SERVER_SECONDS = 1.7;

export interface LaneExceptions {
  readonly slowUnits: string[];
  readonly quickSimulations: string[];
  readonly quickIntegration: string[];
}

/** A file without a recorded time is quick if it is a unit test, and otherwise slow. */
export function laneExceptions(root: string): LaneExceptions {
  const times = [...recordedTimes(root)];
  const files = (project: RegExp, isSelected: (cpu: number) => boolean): string[] =>
    times.filter(([file, { cpu }]) => project.test(file) && isSelected(cpu)).map(([file]) => file);
  return {
    slowUnits: files(UNIT, (cpu) => cpu > QUICK_SECONDS),
    quickSimulations: files(SIMULATION, (cpu) => cpu <= QUICK_SECONDS),
    // A time of zero means that all tests of the file were skipped.
    quickIntegration: files(INTEGRATION, (cpu) => cpu > 0 && cpu <= QUICK_SERVER_SECONDS),
  };
}
