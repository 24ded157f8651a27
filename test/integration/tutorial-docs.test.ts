import { mkdtempSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, it } from "vitest";
import { freePorts } from "../../cmd/testing/launcher/free-ports.ts";
import { requires } from "../harness/prerequisites.ts";
import { exampleProject, readExample } from "../harness/runbooks/example-application.ts";
import { inTerminal, type Terminal } from "../harness/runbooks/project.ts";
import { Runbook } from "../harness/runbooks/runbook.ts";
import { expectHealthy } from "../harness/verdicts.ts";

const PAGE = "docs/tutorial.md";
const FIRST_TERMINAL = "# in the first terminal\n";
const BOTH_TERMINALS = "# in both terminals\n";

/** `npm run package -- --tutorial` names a project with the installed package, which other tests share. */
function project(): string {
  const installed = process.env.INSTALLED_PROJECT;
  if (installed === undefined) return exampleProject();
  const cwd = mkdtempSync(path.join(installed, "tutorial-"));
  symlinkSync(path.join(installed, "node_modules"), path.join(cwd, "node_modules"));
  for (const name of ["app.mjs", "migrate.mjs"])
    writeFileSync(path.join(cwd, name), readExample(name));
  return cwd;
}

it("the tutorial's service migrates, is restored and fails over", {
  ...requires("curl", "openssl"),
  timeout: 600_000,
}, async () => {
  const cwd = project();
  const port = `${(await freePorts(1))[0]}`;
  const admin = await freePorts(3);
  const substitutions = new Map([
    [":8080", `:${port}`],
    ["=8080", `=${port}`],
    ["/tmp/before", `${cwd}-before`],
  ]);
  const page = new Runbook(PAGE, { cwd, attemptsMax: 20, shells: () => [{ substitutions }] });
  let variables = "";
  let first: Terminal | undefined;
  const start = (command: string): Terminal => {
    const script = `${variables}exec env ${command}`.replaceAll("8080", port);
    writeFileSync(path.join(cwd, "terminal.sh"), script);
    return inTerminal(cwd, "bash terminal.sh");
  };
  const startCluster = async (command: string): Promise<Terminal> => {
    const launcher = start(`${command} --http-port ${admin} --cluster-port ${await freePorts(3)}`);
    await launcher.waitFor("the cluster is ready");
    expect(launcher.output()).toContain(`Console: http://127.0.0.1:${admin[0]}/\n`);
    expect(launcher.output()).not.toContain("term -");
    const env = { NORNICDB_DATA_DIR: path.join(cwd, "data"), NORNICDB_HTTP_ENABLED: "false" };
    const urls = admin.map((one) => `http://127.0.0.1:${one}`);
    await expectHealthy(urls.map((url) => ({ url, env, args: ["--endpoint", url] })));
    return launcher;
  };
  /** Presses Ctrl-C, and checks that the terminal has shown no warning. */
  const interrupt = async (): Promise<void> => {
    await first?.kill("SIGINT");
    // The tutorial kills a node, which the others rightly report if it stays down for 10 s.
    expect(first?.output() ?? "").not.toMatch(
      /(?<!\[problem_persists\] )Warning|doubtful|\[files_/,
    );
  };

  const lines = page.text.split("\n");
  let previous = 0;
  for (const [line, step] of page.steps()) {
    if (lines.slice(previous, line).join().includes("Press Ctrl-C")) await interrupt();
    previous = line;
    if (step.text.startsWith(FIRST_TERMINAL)) {
      const command = step.text.slice(FIRST_TERMINAL.length);
      first = command.includes(" cluster ") ? await startCluster(command) : start(command);
      // Until the node has its socket, nornicctl tries the default port, which is not this test's.
      if (command.includes(" run ")) await first.waitFor("application_started");
      continue;
    }
    if (step.text.startsWith(BOTH_TERMINALS)) variables += `${step.text}\n`;
    await page.follow(step);
  }
  await interrupt();
  expect(first?.output()).toContain("all nodes are stopped");
});
