/** Run by `npm run package -- --frameworks`, in a network namespace, so the page's ports are free. */

import { copyFileSync, cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { beforeEach, expect, it, vi } from "vitest";
import { testDirectory } from "../harness/access.ts";
import { ROOT } from "../harness/nornicd.ts";
import { inTerminal, POLLS_MAX, saveFiles } from "../harness/runbooks/project.ts";
import { until } from "../harness/until.ts";
import { expectHealthy } from "../harness/verdicts.ts";

const cwd = process.env.INSTALLED_PROJECT as string;
const at = (file: string): string => path.join(cwd, file);

beforeEach(() => {
  rmSync(at("data"), { recursive: true, force: true });
  saveFiles("docs/guides/frameworks.md", cwd);
  vi.stubEnv("NEXT_TELEMETRY_DISABLED", "1");
  vi.stubEnv("PM2_DISABLE_VERSION_CHECK", "true");
  vi.stubEnv("PM2_HOME", testDirectory());
});

async function run(command: string): Promise<string> {
  const terminal = inTerminal(cwd, command);
  expect((await terminal.exited).code, command).toBe(0);
  return terminal.output();
}

function edit(file: string, from: string | RegExp, to: string, target = file): void {
  const text = readFileSync(at(file), "utf8");
  expect(text).toMatch(from);
  writeFileSync(at(target), text.replace(from, to));
}

async function post(route = ""): Promise<unknown> {
  const request = { method: "POST", headers: { connection: "close" } };
  const response = await until(
    "the port is open",
    () => fetch(`http://127.0.0.1:8080${route}`, request),
    POLLS_MAX,
  );
  expect(response.status).toBe(200);
  return response.json();
}

it("Jest runs the recipe and every entry point, in CommonJS and as ES modules", async () => {
  copyFileSync(path.join(ROOT, "test/harness/workloads/entry-points.cjs"), at("suite.cjs"));
  writeFileSync(at("all.test.js"), 'require("./suite.cjs")(require);');
  writeFileSync(
    at("all.test.mjs"),
    'import suite from "./suite.cjs"; suite((name) => import(name));',
  );
  edit("notes.test.js", /const (.*) = require\((.*)\)/g, "import $1 from $2", "notes.test.mjs");
  const jest = "npx jest --runInBand --testTimeout 60000";
  expect(await run(`${jest} test.js`)).toContain("7 passed");
  expect(await run(`NODE_OPTIONS=--experimental-vm-modules ${jest} test.mjs`)).toContain(
    "7 passed",
  );
});

it("next dev keeps its node when the module that opens it is edited", async () => {
  inTerminal(cwd, "npx next dev --hostname 127.0.0.1 --port 8080");
  expect(await post("/visits")).toEqual([{ visits: 1 }]);
  edit("lib/db.js", /$/, '(await import("node:fs")).writeFileSync("data/reloaded", "");');
  for (let visits = 2; !existsSync(at("data/reloaded")); visits += 1)
    expect(await post("/visits")).toEqual([{ visits }]);
});

it("a standalone Next.js build runs elsewhere, and refuses data inside the build", async () => {
  await run("npx next build");
  expect(existsSync(at("data"))).toBe(false);
  const elsewhere = testDirectory();
  cpSync(at(".next/standalone"), elsewhere, { recursive: true, verbatimSymlinks: true });
  writeFileSync(
    path.join(elsewhere, "node.yaml"),
    "admin:\n  addr: 127.0.0.1:7474\nhrana:\n  addr: 127.0.0.1:0\n",
  );
  const listen = "HOSTNAME=127.0.0.1 PORT=8080";
  const settings = `NORNICDB_CONFIG=node.yaml NORNICDB_DATA_DIR=${testDirectory()}`;
  const copy = inTerminal(elsewhere, `${listen} ${settings} node server.js`);
  expect(await post("/visits")).toEqual([{ visits: 1 }]);
  for (const route of ["health", "metrics", "console/app.js", "console/style.css"])
    expect((await fetch(`http://127.0.0.1:7474/${route}`)).status, route).toBe(200);
  await copy.kill("SIGTERM");
  expect(copy.output()).not.toContain("NornicWarning");
  await inTerminal(cwd, `${listen} node .next/standalone/server.js`).waitFor("next build deletes");
  expect(existsSync(at(".next/standalone/data"))).toBe(false);
});

it.each([1, 3])(
  "pm2 reload replaces each of %i members once, and keeps the data",
  async (count) => {
    if (count === 1)
      edit("ecosystem.config.cjs", /instances: 3(.*)env: \{.*?\},/s, "instances: 1$1");
    const waitForMembers = async () => {
      for (let n = 0; n < count; n += 1) {
        const isHealthy = async () => (await fetch(`http://127.0.0.1:${7474 + n}/health`)).ok;
        await until(`n${n} is healthy`, isHealthy, POLLS_MAX);
      }
    };
    try {
      await run("npx pm2 start ecosystem.config.cjs");
      await waitForMembers();
      expect(await post()).toBe(1);
      await run("npx pm2 reload visits --parallel 1");
      await waitForMembers();
      expect(await post()).toBe(2);
      const members = Array.from({ length: count }, (_, n) => {
        const url = `http://127.0.0.1:${7474 + n}`;
        return { url, env: { NORNICDB_DATA_DIR: at(`data/n${n}`) }, args: ["--endpoint", url] };
      });
      await expectHealthy(members);
      await run("npx pm2 jlist > processes.json");
      const processes = JSON.parse(readFileSync(at("processes.json"), "utf8"));
      expect(processes.map(({ pm2_env }) => [pm2_env.status, pm2_env.restart_time])).toEqual(
        Array(count).fill(["online", 1]),
      );
    } finally {
      await run("npx pm2 kill");
    }
  },
);
