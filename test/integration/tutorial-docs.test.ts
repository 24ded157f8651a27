import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.js";
import { LAUNCHER } from "../harness/nornicd.js";
import { inTerminal, linkedProject, saveFiles } from "../harness/runbooks/project.js";
import { installPrograms, Runbook } from "../harness/runbooks/runbook.js";
import { expectHealthy } from "../harness/verdicts.js";

const PAGE = "docs/tutorial.md";
const SECTIONS = [
  { title: "Fail over in a Raft cluster", nodes: 3, programs: 3, goal: "is the new leader" },
  { title: "Fail over in a pair", nodes: 3, programs: 2, goal: "is the new primary" },
  { title: "See a conflict between regions", nodes: 2, programs: 2, goal: 'eu "red"' },
  { title: "Replicate your own state", nodes: 3, programs: 3, goal: "" },
];

/** `npm run package -- --tutorial` names a project with the installed package, and uses the real npx. */
function project(): string {
  if (process.env.INSTALLED_PROJECT) return process.env.INSTALLED_PROJECT;
  const cwd = linkedProject();
  installPrograms(path.join(cwd, "bin"), {
    npx: 'exec "$@"',
    "nornic-replication": `exec "${process.execPath}" "${LAUNCHER}" "$@"`,
  });
  return cwd;
}

/** Replaces the definition in seats.mjs by the page's second version. */
function editSeats(page: Runbook, cwd: string): void {
  const file = path.join(cwd, "seats.mjs");
  const [edited] = page.of("js").filter(({ text }) => text.startsWith("const seats"));
  writeFileSync(file, readFileSync(file, "utf8").replace(/^const seats.*?^\}\);/ms, edited.text));
}

it("the tutorial has no other section with commands", () => {
  const page = new Runbook(PAGE, { cwd: "" });
  const titles = new Set(page.of("sh").map((step) => page.titleOf(step)));
  expect([...titles]).toEqual(SECTIONS.map(({ title }) => title));
});

it.each(SECTIONS)("the tutorial: $title", async ({ title, nodes, programs, goal }) => {
  const cwd = project();
  saveFiles(PAGE, cwd);
  const own = await freePorts(programs);
  const admin = await freePorts(nodes);
  const shell = {
    substitutions: own.map((port, at) => [`:${8080 + at}`, `:${port}`] as const),
    environment: { NORNICDB_ENDPOINT: `http://127.0.0.1:${admin[0]}` },
  };
  const page = new Runbook(PAGE, { cwd, shells: () => [shell] });
  const [start, ...steps] = page.of("sh").filter((step) => page.titleOf(step) === title);
  const ports = `--port ${own} --http-port ${admin} --cluster-port ${await freePorts(nodes)}`;
  const launcher = inTerminal(cwd, `${start.text} ${ports}`);
  await launcher.waitFor("the cluster is ready");
  for (const port of own) await launcher.waitFor(` | listening on port ${port}`);
  expect(launcher.output()).not.toContain("NORNICDB_ADMIN_ADDR=");
  expect(launcher.output()).toContain(`Console: http://127.0.0.1:${admin[0]}/\n`);
  const env = { NORNICDB_DATA_DIR: path.join(cwd, "data"), NORNICDB_HTTP_ENABLED: "false" };
  const urls = admin.map((port) => `http://127.0.0.1:${port}`);
  await expectHealthy(urls.map((url) => ({ url, env, args: ["--endpoint", url] })));

  let commands = 1;
  let afterThree = "";
  for (const step of steps) {
    if (step.text.startsWith("for node in")) editSeats(page, cwd);
    const output = await page.follow(step);
    commands += step.text.replaceAll("\\\n", "").split("\n").length;
    if (commands <= 3) afterThree += output;
  }
  expect(afterThree).toContain(goal);
  await launcher.kill("SIGINT");
  expect(launcher.output()).toContain("all nodes are stopped");
  // The tutorial kills nodes, which the others rightly report if they stay down for 10 s.
  expect(launcher.output()).not.toMatch(/(?<!\[problem_persists\] )Warning/);
});
