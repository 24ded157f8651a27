import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it, vi } from "vitest";
import { testDirectory } from "../test/harness/access.js";
import { requires } from "../test/harness/prerequisites.js";
import { recordedTimes } from "./test-times.mjs";
import { ROOT } from "./tidy/sources.js";

const { check } = await import(path.join(ROOT, "tools/check.mjs"));

const STEPS = [
  { name: "first", command: "run --silent fail" },
  { name: "group/second", command: "run --silent pass", isBackground: true },
];

/** A repository whose two scripts record that they ran. */
function checkout() {
  const root = testDirectory();
  const results = testDirectory();
  const log = path.join(results, "log");
  const scripts = { fail: `echo fail >> ${log} && exit 3`, pass: `echo pass >> ${log}` };
  writeFileSync(path.join(root, "package.json"), JSON.stringify({ scripts }));
  const settings = ["user.name=test", "user.email=test@localhost", "commit.gpgsign=false"];
  const git = (...args: string[]) =>
    execFileSync("git", [...settings.flatMap((one) => ["-c", one]), ...args], { cwd: root });
  git("init", "--quiet");
  git("commit", "--allow-empty", "--message=Start");
  const run = async (...args: string[]) => {
    writeFileSync(log, "");
    const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
    const code = await check(STEPS, args, { root, results });
    const out = write.mock.calls.join("");
    write.mockRestore();
    return { code, out, ran: readFileSync(log, "utf8").match(/\w+/g)?.sort() ?? [] };
  };
  return { root, run };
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
        /first: failed after \d+ s\ngroup.* ok after \d+ s\n0 passed, 1 failed, 0 skipped\n$/,
      ),
    });
    expect(await run("--resume")).toMatchObject({ code: 1, ran: ["fail"] });
    writeFileSync(path.join(root, "new.ts"), "");
    expect(await run("--resume", "group")).toMatchObject({ code: 0, ran: ["pass"] });
  },
);

it("steps are listed, and an unknown step is rejected", requires("git"), async () => {
  const { run } = checkout();
  const error = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  expect(await run("--list")).toEqual({ code: 0, ran: [], out: "first\ngroup/second\n" });
  expect(await run("first", "third")).toMatchObject({ code: 64, ran: [] });
  expect(error).toHaveBeenCalledWith(expect.stringContaining("Unknown step third"));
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
    const source = readFileSync(path.join(ROOT, `test/chaos/${name}.test.ts`), "utf8");
    expect(
      Object.keys(sizes).filter((key) => !source.includes(`CHAOS_${key} `)),
      name,
    ).toEqual([]);
  }
});
