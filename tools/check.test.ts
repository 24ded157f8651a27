import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, vi } from "vitest";
import { testDirectory } from "../test/harness/access.ts";
import { requires } from "../test/harness/prerequisites.ts";
import { toolScript } from "./programs.mjs";
import { copyCheckout } from "./temporary-checkout.mjs";
import { readTimes, recordedTimes, timesCommand, writeTimes } from "./test-times.mjs";
import { ROOT } from "./tidy/sources.ts";

const { check } = await import(path.join(ROOT, "tools/check.mjs"));

const STEPS = [
  { name: "first", command: "run --silent fail" },
  { name: "group/second", command: "run --silent pass", isBackground: true },
];

/** A repository whose scripts `fail` and `pass` record that they ran. */
function checkout(steps = STEPS) {
  const root = testDirectory();
  const results = testDirectory();
  const log = path.join(results, "log");
  const scripts = {
    fail: `echo fail >> ${log} && exit 3`,
    pass: `echo pass >> ${log}`,
    test: `node "${toolScript(ROOT, "vitest")}" run --globals > /dev/null 2>&1`,
  };
  writeFileSync(path.join(root, "package.json"), JSON.stringify({ scripts }));
  const settings = ["user.name=test", "user.email=test@localhost", "commit.gpgsign=false"];
  const git = (...args: string[]) =>
    execFileSync("git", [...settings.flatMap((one) => ["-c", one]), ...args], { cwd: root });
  git("init", "--quiet");
  git("commit", "--allow-empty", "--message=Start");
  const write = (file: string, text: string) => {
    mkdirSync(path.dirname(path.join(root, file)), { recursive: true });
    writeFileSync(path.join(root, file), text);
  };
  const run = async (...args: string[]) => {
    writeFileSync(log, "");
    const stdout = vi.spyOn(process.stdout, "write").mockReturnValue(true);
    const code = await check(steps, args, { root, results });
    const out = stdout.mock.calls.join("");
    stdout.mockRestore();
    return { code, out, ran: readFileSync(log, "utf8").match(/\w+/g)?.sort() ?? [] };
  };
  return { root, results, log, run, git, write };
}

it(
  "a resumed check repeats failed steps, and passed ones after an edit",
  requires("git"),
  async () => {
    const { root, run } = checkout();
    expect(await run()).toEqual({
      code: 1,
      ran: ["fail", "pass"],
      out: expect.stringMatching(
        /first: failed after \d+ s\ngroup.* ok after \d+ s\nSkipped tests: 0\n0 passed, 1 failed, 0 skipped\n$/,
      ),
    });
    expect(await run("--resume")).toMatchObject({ code: 1, ran: ["fail"] });
    writeFileSync(path.join(root, "new.ts"), "");
    expect(await run("--resume", "group")).toMatchObject({ code: 0, ran: ["pass"] });
  },
);

it(
  "a resumed check repeats only the tests that later changes select",
  requires("git"),
  async () => {
    const { log, run, git, write } = checkout([
      { name: "tests", command: "test --silent", flags: [], isDivisible: true },
      { name: "chaos", command: "run --silent pass", files: ["test/chaos/kill.test.ts"] },
    ]);
    const testOf = (name: string, value = true) =>
      `import fs from "node:fs";
    it("runs", () => { fs.appendFileSync("${log}", "${name} "); expect(${value}).toBe(true); });`;
    write(".gitignore", "node_modules");
    write("test/docs.test.ts", testOf("docs"));
    write("pkg/wal/wal.test.ts", testOf("wal"));
    const passed = { code: 0, out: expect.stringMatching(/\n2 passed, 0 failed, 0 skipped\n$/) };
    expect(await run()).toMatchObject({ ...passed, ran: ["docs", "pass", "wal"] });
    expect(git("diff", "--cached", "--name-only").toString()).toBe("");

    git("add", ".");
    git("commit", "--message=Commit what has passed");
    expect(await run("--resume")).toMatchObject({ ...passed, ran: [] });

    write("docs/page.md", "edited");
    write("test/docs.test.ts", testOf("docs", false));
    expect(await run("--resume")).toMatchObject({ code: 1, ran: ["docs"] });
    write("test/docs.test.ts", testOf("docs"));
    expect(await run("--resume")).toMatchObject({ ...passed, ran: ["docs"] });
    expect(await run("--resume")).toMatchObject({ ...passed, ran: [] });

    write("test/chaos/kill.test.ts", "");
    expect(await run("chaos", "--resume")).toMatchObject({ code: 0, ran: ["pass"] });
  },
);

it.for([
  ["only the file that failed", "", ["a"]],
  ["every file after an unhandled error", "Promise.reject(1); await sleep(50);", ["a", "b"]],
  ["every file after a skip without a reason", "skip();", ["a", "b"]],
])("a resumed check repeats %s", requires("git"), async ([, statement, ran]) => {
  const step = { name: "tests", command: "test --silent", flags: [], isDivisible: true };
  const { log, results, run, write } = checkout([step]);
  const repaired = path.join(results, "repaired");
  const testOf = (name: string, fault: string) => `import fs from "node:fs";
    import { setTimeout as sleep } from "node:timers/promises";
    it("runs", async ({ skip }) => {
      fs.appendFileSync("${log}", "${name} ");
      if (!fs.existsSync("${repaired}")) { ${fault} }
    });`;
  write(".gitignore", "node_modules");
  write("a.test.ts", testOf("a", "throw new Error();"));
  write("b.test.ts", testOf("b", statement));
  expect(await run()).toMatchObject({ code: 1, ran: ["a", "b"] });
  expect(await run("--resume")).toMatchObject({ code: 1, ran });
  writeFileSync(repaired, "");
  const out = expect.stringMatching(/\n2 passed, 0 failed, 0 skipped\n$/);
  expect(await run("--resume")).toEqual({ code: 0, ran, out });
  expect(await run("--resume")).toEqual({ code: 0, ran: [], out });
});

it("a run of the changed tests does not count for a whole step", requires("git"), async () => {
  const step = { name: "a", command: "run --silent pass", flags: [], isDivisible: true };
  const { run, git, write } = checkout([step]);
  git("add", ".");
  git("commit", "--message=Add the scripts");
  write("docs/page.md", "edited");
  await run("--changed");
  expect((await run("--resume")).ran).toContain("pass");
});

it("the times of a check are merged, and a file without a time is reported", () => {
  const { root, results, write } = checkout();
  const names = ["pkg/kept", "pkg/measured", "test/new", "test/chaos/kill"];
  for (const name of names) write(`${name}.test.ts`, "");
  const timesOf = (cpu: number, ...files: string[]) =>
    files.map((name) => [`${name}.test.ts`, { cpu, seconds: 1 }]);
  write("tools/test-times.tsv", "");
  const recorded = timesOf(1, "pkg/deleted", "pkg/kept", "pkg/measured");
  writeTimes(path.join(root, "tools/test-times.tsv"), recorded);
  vi.spyOn(process.stdout, "write").mockReturnValue(true);
  const error = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(timesCommand(root, ["--verify"])).toBe(1);
  expect(error.mock.calls.join("")).toMatch(/no time for:\n {2}test\/new.test.ts\nOn an idle/);

  mkdirSync(path.join(results, "unit"));
  writeTimes(path.join(results, "unit/times.tsv"), timesOf(2, "pkg/measured", "test/new"));
  expect(timesCommand(root, [results])).toBe(0);
  expect([...recordedTimes(root)]).toEqual([
    ...timesOf(1, "pkg/kept"),
    ...timesOf(2, "pkg/measured", "test/new"),
  ]);
  expect(timesCommand(root, ["--verify"])).toBe(0);
  expect(timesCommand(root, [path.join(results, "mistyped")])).toBe(1);
});

it("a file that fails, or lacks a prerequisite, is not measured", async () => {
  const { results, run, write } = checkout([{ name: "a", command: "test --silent", flags: [] }]);
  write("passes.test.js", 'it("a", () => {}); it("b", (t) => t.skip("needs TEST_SCALE=full"));');
  write("fails.test.js", 'it("a", () => { throw new Error("wrong"); });');
  write("skips.test.js", 'it("a", () => {}); it("b", (t) => t.skip("needs psql"));');
  await run();
  expect([...readTimes(path.join(results, "a/times.tsv")).keys()]).toEqual(["passes.test.js"]);
});

it("steps are listed, and an unknown step is rejected", requires("git"), async () => {
  const { run } = checkout();
  const error = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(await run("--list")).toEqual({ code: 0, ran: [], out: "first\ngroup/second\n" });
  expect(await run("first", "third")).toMatchObject({ code: 64, ran: [] });
  expect(error).toHaveBeenCalledWith(expect.stringContaining("Unknown step third"));
});

it("a check ends with the skips of all steps by reason, and fails on one without a reason", async () => {
  const cwd = testDirectory();
  const scripts = { test: `node "${toolScript(ROOT, "vitest")}" run --globals > /dev/null 2>&1` };
  const declared = `describe("a", { skip: true, meta: { skipReason: "needs x" } }, () => it("1", () => {}));`;
  const files = {
    "package.json": JSON.stringify({ scripts }),
    "one.test.js": `${declared} it("b", () => { throw new Error("wrong"); });
      it("c", ({ skip }) => skip("needs x"));
      describe("d", () => { beforeAll(() => { throw 1; }); it("1", () => {}); });`,
    "two.test.js": `${declared} it("omitted", () => {});
      describe("e", () => { it("1", () => {}); it("2", { skip: true }, () => {}); });`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(cwd, name), text);
  const command = "test --silent";
  const steps = [
    { name: "one", command, flags: ["one.test"] },
    { name: "two", command, flags: ["two.test", "-t", "^e > [12]"], filterReason: "too long" },
  ];
  const root = testDirectory();
  const close = vi.fn();
  const openWorkspace = () => ({ cwd, env: process.env, close });
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  expect(await check(steps, [], { root, results: root, openWorkspace })).toBe(1);
  expect(close.mock.calls).toEqual([[false]]);
  expect(write.mock.calls.join("").replace(/.*(?=Skipped tests)/s, "")).toBe(`Skipped tests: 6
  needs x (3)
    one.test.js (2)
    two.test.js (1)
  a hook failed (1)
    one.test.js (1)
  too long (1)
    two.test.js (1)
  skipped without a reason (1)
    two.test.js (1)
FAILED one.test.js: b: Error: wrong
FAILED two.test.js: e > 2: skipped without a reason
1 passed, 2 failed, 6 skipped
`);
});

it("a copy of a checkout has its uncommitted changes, and no ignored file", requires("git"), () => {
  const { root, git } = checkout();
  for (const name of [".gitignore", "edited", "deleted", "ignored"])
    writeFileSync(path.join(root, name), "ignored");
  git("add", ".");
  git("commit", "--message=Add files");
  for (const name of ["edited", "new"]) writeFileSync(path.join(root, name), "changed");
  rmSync(path.join(root, "deleted"));
  const copy = testDirectory();
  copyCheckout(root, copy);
  expect(readdirSync(copy).sort()).toEqual([".git", ".gitignore", "edited", "new", "package.json"]);
  expect(readFileSync(path.join(copy, "edited"), "utf8")).toBe("changed");
});

it("the recorded times name only files that exist", () => {
  const files = [...recordedTimes(ROOT).keys()];
  expect(files.filter((file) => !existsSync(path.join(ROOT, file)))).toEqual([]);
});

it("the short release check has every step, and sets only sizes that the chaos tests read", async () => {
  const { releaseSteps } = await import(path.join(ROOT, "tools/check-steps.mjs"));
  const { SHORT_CHAOS } = await import(path.join(ROOT, "tools/chaos-sizes.mjs"));
  const names = (isFull: boolean) => releaseSteps(ROOT, isFull).map(({ name }) => name);
  expect(names(false)).toEqual(names(true));
  for (const [name, { only: _only, ...sizes }] of Object.entries(SHORT_CHAOS)) {
    const sourceOf = (file) => readFileSync(path.join(ROOT, `test/chaos/${file}.ts`), "utf8");
    const own = sourceOf(`${name}.test`);
    const imported = own.match(/(?<=from "\.\/)support\/[\w-]+/g) ?? [];
    const source = [own, ...imported.map(sourceOf)].join("");
    const read = source.match(/(?<=process\.env\.CHAOS_)\w+/g) ?? [];
    expect(
      Object.keys(sizes).filter((key) => !read.includes(key)),
      name,
    ).toEqual([]);
  }
});

it("the parts of the release check have every slow integration file once", async () => {
  const { releaseSteps } = await import(path.join(ROOT, "tools/check-steps.mjs"));
  const args = [toolScript(ROOT, "vitest"), "list", "--filesOnly", "--project=integration"];
  const files = (environment = {}) => {
    const env = { ...process.env, LANE: "slow", ...environment };
    return execFileSync(process.execPath, args, { cwd: ROOT, env, encoding: "utf8" }).match(
      /\S+\.test\.ts/g,
    );
  };
  const parts = releaseSteps(ROOT, false).filter(({ name }) => name.startsWith("integration"));
  expect(parts.flatMap(({ environment }) => files(environment)).sort()).toEqual(files().sort());
});
