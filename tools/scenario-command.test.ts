import { expect, it } from "vitest";
import { run } from "./programs.mjs";
import { ROOT } from "./tidy/sources.ts";

it("`npm run scenario` prints each scenario of the named suite once, and nothing else", () => {
  const env = { ...process.env, LANE: undefined, TEST_SKIPS: "", NO_COLOR: "1" };
  const args = ["tools/run.mjs", "scenario", "standalone", "A"];
  const { stdout } = run(process.execPath, args, { cwd: ROOT, env });
  expect(stdout.match(/(?<=\.test\.ts > ).*(?= \d+ms$)/gm)).toEqual(
    ["A1_WriteOperations", "A2_HealthStatus", "A3_LeaderStatus", "A4_NoPeers"].map(
      (name) => `Standalone_A_BasicOperations > ${name}`,
    ),
  );
});
