import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../test/harness/access.ts";
import { REPETITIONS } from "../test/harness/repetitions.ts";
import { repetitionsAmong } from "../test/harness/skip-repetitions.ts";
import { AREAS, filtersFor, LIBRARY } from "./changed-tests.mjs";
import { CHECK_STEPS, laneOf, releaseSteps } from "./check-steps.mjs";
import { INTEGRATION_PARTS } from "./integration-parts.mjs";
import { affectedBy, selectSteps } from "./select-steps.mjs";
import { RecordedSequencer } from "./test-sequencer.mjs";
import { BUDGET_SECONDS, balancedShards, budgetExcess } from "./test-times.mjs";
import { ROOT, readSources } from "./tidy/sources.ts";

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

it("the budget of the tests' CPU time names the costliest files once it is exceeded", () => {
  const times = new Map([["slow.test.ts", { cpu: BUDGET_SECONDS, seconds: 1 }]]);
  expect(budgetExcess(times)).toBeUndefined();
  times.set("new.test.ts", { cpu: 1, seconds: 1 });
  expect(budgetExcess(times)).toMatch(
    /costliest are:\n {2}slow.test.ts: .*\n {2}new.test.ts: 1 s$/,
  );
});

it("runs the integration tests whole in a check, and in parts in a release check", () => {
  const partsOf = (steps) =>
    selectSteps(steps, [], ROOT)
      .steps.filter(({ name }) => name.startsWith("integration"))
      .map(({ environment }) => environment?.INTEGRATION_PART ?? "all");
  expect(partsOf(CHECK_STEPS)).toEqual(["all"]);
  expect(partsOf(releaseSteps(ROOT, false))).toEqual(INTEGRATION_PARTS);
});

describe("a change", () => {
  const RELEASE_STEPS = releaseSteps(ROOT, false);
  const selectedBy = (file: string) => {
    const filters = filtersFor([file], ROOT);
    return FILES.filter((test) => filters.some((filter) => test.includes(filter)));
  };

  it("selects the tests of its area, and the changed tests", () => {
    const filters = filtersFor(["pkg/hrana/http.ts", "pkg/wal/format.test.ts"], ROOT);
    expect(filters).toEqual(["tools/tidy/", "sqlite", "hrana", "pkg/wal/format.test.ts"]);
  });

  it.each(["replication", "wal", "wiring", "admin"])(
    "in pkg/%s selects the library's tests, and not those of the database",
    (folder) => {
      const tests = selectedBy(`pkg/${folder}/any.ts`);
      expect(tests).toContain("pkg/wal/segmented-log.test.ts");
      expect(tests).toContain("test/simulation/callers/staleness.test.ts");
      expect(tests).toContain("test/guarantees/sqlite.test.ts");
      expect(tests.filter((test) => /^pkg\/(database|storage)\//.test(test))).toEqual([]);
    },
  );

  it.each([
    ...LIBRARY.filter((folder) => folder.startsWith("pkg/")).map((folder) => `${folder}any.ts`),
    "pkg/runtime/node/process-group.ts",
    "pkg/supervisor/status.ts",
    "pkg/api/register.ts",
    "cmd/run/instance.ts",
    "cmd/testing/server-command.ts",
    "cmd/nornic-replication/main.ts",
    "cmd/exit-codes.ts",
  ])("of %s selects the tests of `run` and of the preload", (file) => {
    const tests = ["run", "preload"].map((name) => `test/integration/sqlite/${name}.test.ts`);
    expect(selectedBy(file)).toEqual(expect.arrayContaining(tests));
  });

  it.each(["test/harness/nornicd.ts", "tools/bundle.mjs", "package.json"])(
    "of %s selects every test",
    (file) => expect(filtersFor(["docs/tutorial.md", file], ROOT)).toBeUndefined(),
  );

  describe("of shared test code", () => {
    const checkout = {
      "vitest.config.ts": 'setupFiles: ["test/harness/setup.ts"]',
      "test/harness/setup.ts": 'import "./global.ts";',
      "test/harness/global.ts": "",
      "test/harness/cluster.ts": 'import "../support/model.ts"; new URL("./node.mjs", url);',
      "test/harness/node.mjs": "",
      "test/support/model.ts": "",
      "test/support/computed.json": "",
      "test/a/cluster.test.ts": 'import "../harness/cluster.ts"; import "../harness/global.ts";',
      "test/a/model.ts": "",
      "test/a/other.test.ts": 'import "./model.ts"; read("docs/page.md");',
      "pkg/b/unit.test.ts": 'import {\n  x,\n} from "../../test/support/model.ts";',
    };
    function filtersOf(file: string) {
      const root = testDirectory();
      for (const [name, text] of Object.entries(checkout)) {
        mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
        writeFileSync(path.join(root, name), text);
      }
      return filtersFor([file], root)?.slice(1).sort();
    }

    it.each([
      ["test/support/model.ts", ["pkg/b/unit.test.ts", "test/a/cluster.test.ts"]],
      ["test/harness/node.mjs", ["test/a/cluster.test.ts"]],
      ["test/support/deleted.ts", []],
      ["docs/page.md", expect.arrayContaining(["test/a/other.test.ts"])],
    ])("selects the tests that use %s", (file, tests) => expect(filtersOf(file)).toEqual(tests));

    it.each([
      ["a setup file imports it", "test/harness/global.ts"],
      ["no test names it", "test/support/computed.json"],
    ])("selects every test if %s", (_, file) => expect(filtersOf(file)).toBeUndefined());
  });

  it.each([
    ["docs/architecture/wal.md", []],
    ["README.md", ["package", "clone"]],
    ["test/installed/tutorial-modes.test.ts", ["tutorial"]],
    ["test/chaos/ha-pause.test.ts", ["chaos/ha-pause"]],
  ])("of %s repeats these undivided steps of a release: %j", (file, names) => {
    const steps = affectedBy([file], RELEASE_STEPS, ROOT);
    const undivided = steps.filter((step) => !step.isDivisible && !step.isAlwaysAffected);
    expect(undivided.map(({ name }) => name)).toEqual(names);
  });

  it("runs no slow test in the quick step, which would repeat the other steps", () => {
    const steps = affectedBy(["pkg/sqlite/session/sender.ts"], RELEASE_STEPS, ROOT);
    const [lane, args] = laneOf(steps.find(({ name }) => name === "quick").flags);
    expect([lane, laneOf(args)[0]]).toEqual(["quick", "all"]);
  });

  it("can select every step of a release", () => {
    const undivided = RELEASE_STEPS.filter((step) => !step.isDivisible && !step.isAlwaysAffected);
    const files = undivided.flatMap((step) => step.files ?? [`the files of ${step.name}`]);
    expect(files.filter((file) => !existsSync(path.join(ROOT, file)))).toEqual([]);
  });

  it("has no area or filter that matches nothing", () => {
    expect(AREAS.filter(([prefix]) => !existsSync(path.join(ROOT, prefix)))).toEqual([]);
    const runnable = [...FILES, ...RELEASE_STEPS.flatMap((step) => step.files ?? [])];
    const filters = AREAS.flatMap(([, list]) => list);
    expect(filters.filter((part) => !runnable.some((file) => file.includes(part)))).toEqual([]);
  });

  it("in the library selects the folders that its README lists, in that order", () => {
    const readme = readFileSync(path.join(ROOT, "pkg/replication/README.md"), "utf8");
    const [section] = readme.split("## The library and its tests")[1].split("\n## ");
    expect(section.match(/(?<=\[)(pkg|test)\/[\w/-]+(?=\])/g).map((name) => `${name}/`)).toEqual(
      LIBRARY,
    );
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
