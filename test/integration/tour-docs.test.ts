import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { type Nornicd, ROOT, startNornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { type CodeBlock, codeBlocks } from "../harness/runbooks/markdown.ts";
import { Runbook } from "../harness/runbooks/runbook.ts";
import { until } from "../harness/until.ts";

const run = promisify(execFile);
const folder = mkdtempSync(path.join(tmpdir(), "readme-tour-"));
let server: Nornicd;
const tour = new Runbook("docs/database/getting-started.md", {
  cwd: ROOT,
  shells: () => [{ substitutions: [["http://127.0.0.1:7474", server.url]] }],
});

beforeAll(async () => {
  server = await startNornicd({
    dataDir: path.join(folder, "data"),
    environment: { NORNICDB_BOLT_ENABLED: "true", NORNICDB_BOLT_ADDR: "127.0.0.1:0" },
  });
});
afterAll(async () => {
  expect((await server.kill("SIGTERM")).code).toBe(0);
  rmSync(folder, { recursive: true });
});

describe("docs/database/getting-started.md", () => {
  it.each(tour.steps())(
    "the commands at line %i print the output shown",
    requires("curl"),
    async (_, step) => {
      expect(await tour.follow(step)).not.toBe("");
    },
  );

  it("the world example also loads cities", async () => {
    const program = path.join(ROOT, "dist/examples/world/main.js");
    const { stdout } = await run(process.execPath, [
      program,
      "--cities",
      "100",
      "--endpoint",
      server.url,
    ]);
    expect(stdout).toContain("cities: 200 written, 200 new or changed");
  });

  it("has expected output for its commands", () => {
    const steps = tour.steps();
    const shown = steps.filter(([, step]) => tour.expectedOutput(step) !== undefined);
    expect(shown.length).toBeGreaterThanOrEqual(steps.length - 1);
  });
});

describe("the first program of each entry point", () => {
  const examples = ["README.md", "docs/reference/library.md", "docs/database/README.md"].flatMap(
    (page) => codeBlocks(readFileSync(path.join(ROOT, page), "utf8")),
  );

  async function runExample(call: string, prepare = (text: string) => text): Promise<string> {
    const { text } = examples.find((one) => one.text.includes(call)) as CodeBlock;
    const file = path.join(ROOT, `dist/readme-example-${process.pid}.mjs`);
    writeFileSync(file, prepare(text));
    try {
      const cwd = mkdtempSync(path.join(folder, "readme-"));
      return (await run(process.execPath, [file], { cwd })).stdout.trim();
    } finally {
      rmSync(file);
    }
  }

  it("the driver example runs unchanged", async () => {
    const line = /Bolt at bolt:\/\/127\.0\.0\.1:(\d+)/;
    const port = await until("the log names it", async () => line.exec(server.log())?.at(1));
    expect(await runExample("neo4j.driver(", (text) => text.replace("7687", port))).toBe("Ada");
  });

  it("the graph example runs unchanged, in plain JavaScript", async () => {
    expect(await runExample("openGraph(")).toBe("[ { name: 'Ada' } ]");
  });

  it("the state machine runs unchanged", async () => {
    expect(await runExample("openStateMachine(")).toBe("[ 'Ada' ]");
  });

  it("the Replicator example runs unchanged", async () => {
    expect(await runExample("openReplicator(")).toBe("Ada");
  });
});
