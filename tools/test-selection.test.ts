import { existsSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { REPETITIONS } from "../test/harness/repetitions.js";
import { repetitionsAmong } from "../test/harness/skip-repetitions.js";
import { AREAS, filtersFor } from "./changed-tests.mjs";
import { CHECK_STEPS } from "./check-steps.mjs";
import { selectSteps } from "./select-steps.mjs";
import { RecordedSequencer } from "./test-sequencer.mjs";
import { balancedShards } from "./test-times.mjs";
import { ROOT, readSources } from "./tidy/sources.js";

const FILES = readSources(["pkg", "cmd", "console", "tools", "test"], /\.test\.ts$/).map(
  (source) => source.path,
);
const SHARDS = [1, 2, 3, 4];

describe("shards", () => {
  it("run every file once, in whatever order each machine lists them", () => {
    const files = FILES.map((name) => ({ moduleId: path.join(ROOT, name), project: { name: "" } }));
    const sharded = SHARDS.flatMap((index) =>
      new RecordedSequencer({ config: { root: ROOT, shard: { index, count: 4 } } }).shard(
        index % 2 === 0 ? files : files.toReversed(),
      ),
    );
    const ids = (list) => list.map(({ moduleId }) => moduleId).sort();
    expect(ids(sharded)).toEqual(ids(files));
  });

  it("have equal costs", () => {
    expect(balancedShards([1, 2, 3, 6], 2, (cost) => cost)).toEqual([[6], [3, 2, 1]]);
  });

  it("divide the test steps, and run each other step once", () => {
    const steps = SHARDS.flatMap((at) => selectSteps(CHECK_STEPS, [`--shard=${at}/4`], ROOT).steps);
    const named = (name) => steps.filter((step) => step.name === name);
    for (const { name, isDivisible } of CHECK_STEPS)
      expect(named(name), name).toHaveLength(isDivisible ? 4 : 1);
    expect(named("integration")[2].flags).toContain("--shard=3/4");
  });

  it.each(["0/4", "5/4", "2"])("cannot be %s", (shard) => {
    expect(() => selectSteps(CHECK_STEPS, ["--shard", shard], ROOT)).toThrow("INDEX/COUNT");
  });
});

describe("a change", () => {
  it("selects the tests of its area, and the changed tests", () => {
    const filters = filtersFor(["pkg/hrana/http.ts", "pkg/wal/format.test.ts"]);
    expect(filters).toEqual(["tools/tidy/", "sqlite", "hrana", "pkg/wal/format.test.ts"]);
  });

  it.each(["pkg/wal/format.ts", "test/harness/until.ts", "package.json"])(
    "of %s selects every test",
    (file) => expect(filtersFor(["docs/tutorial.md", file])).toBeUndefined(),
  );

  it("has no area or filter that matches nothing", () => {
    expect(AREAS.filter(([prefix]) => !existsSync(path.join(ROOT, prefix)))).toEqual([]);
    const filters = AREAS.flatMap(([, list]) => list);
    expect(filters.filter((part) => !FILES.some((file) => file.includes(part)))).toEqual([]);
  });
});

describe("repetitions", () => {
  const titles = ["raft reads", "raft writes", "raft votes", "pair reads", "pair writes", "x", "x"];

  it.each([
    [false, ["pair reads", "pair writes"]],
    [true, ["pair reads", "raft writes"]],
  ])("leave one test of each behaviour (in turn: %s)", (rotates, skipped) => {
    const positions = repetitionsAmong(titles, { pattern: /raft|pair/, rotates });
    expect(positions.map((at) => titles[at])).toEqual(skipped);
  });

  it("name only files that exist", () => {
    const files = Object.keys(REPETITIONS).map((name) => `test/${name}.test.ts`);
    expect(files.filter((file) => !FILES.includes(file))).toEqual([]);
  });
});
