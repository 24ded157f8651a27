import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { NodeVolumes } from "../harness/faults/full-disk.ts";
import { httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import { untilOk } from "../harness/readiness.ts";
import { Machines } from "../harness/runbooks/machines.ts";
import type { CodeBlock } from "../harness/runbooks/markdown.ts";
import { Runbook } from "../harness/runbooks/runbook.ts";

const PAGE = "docs/operations/incidents.md";
const BACKUP_PAGE = "docs/operations/backup-restore.md";
const SLOW_SYNC = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=300000"];

const folder = mkdtempSync(path.join(tmpdir(), "node-docs-"));
const volumes = new NodeVolumes();
let machines: Machines;
const [backup, troubleshooting, upgrading] = [BACKUP_PAGE, PAGE, "docs/operations/upgrade.md"].map(
  (page) =>
    new Runbook(page, {
      cwd: folder,
      // These sections need several nodes: see the tests of deploy.md, raft.md and standby.md.
      sections: (title) => !/cluster|pair|NO_LEADER/.test(title),
      attemptsMax: 100,
      shells: (step) =>
        machines.shells(step).map((place) => ({
          ...place,
          environment: { ...place.environment, NORNICDB_ENDPOINT: machines.node("node").url },
        })),
    }),
) as [Runbook, Runbook, Runbook];

beforeAll(async () => {
  machines = await Machines.open(folder, ["node"]);
  rmdirSync(machines.dataOf("node"));
  volumes.add(machines.dataOf("node"));
  machines.configure("node", "data_dir: /var/lib/nornic");
  await machines.start("node");
  expect(await answerTo("saved", "PUT")).toBe(201);
});
afterAll(async () => {
  await machines.close();
  volumes.destroy();
  rmSync(folder, { recursive: true });
});

async function answerTo(thing: string, method = "GET"): Promise<number> {
  const url = `${machines.node("node").url}/nodes/${thing}`;
  return (await httpRequest(url, method, method === "PUT" ? {} : undefined)).status;
}

/** Fills the disk with a file in the `before-restore-*` directory that the runbook deletes. */
async function fillUp(): Promise<void> {
  const data = machines.dataOf("node");
  const aside = readdirSync(data).find((name) => name.startsWith("before-restore-")) as string;
  await volumes.fill(data);
  renameSync(path.join(data, "ballast"), path.join(data, aside, "ballast"));
}

async function writeSlowly(): Promise<void> {
  const { pid } = machines.node("node").process;
  const strace = spawn("strace", ["-f", "-o", "/dev/null", ...SLOW_SYNC, "-p", String(pid)]);
  await once(strace.stderr, "data");
  expect(await answerTo("late", "PUT")).toBe(201);
  strace.kill();
  await once(strace, "close");
}

/** Setup that the page describes in prose, keyed by a substring of the block that needs it. */
const BEFORE: readonly (readonly [string, () => Promise<unknown>])[] = [
  ["nornicctl status", fillUp],
  ["nornicctl explain writes", writeSlowly],
];
const AFTER: readonly (readonly [string, () => Promise<unknown>])[] = [
  ["snapshot save", async () => expect(await answerTo("since", "PUT")).toBe(201)],
  [
    "snapshot restore",
    async () => expect([await answerTo("saved"), await answerTo("since")]).toEqual([200, 404]),
  ],
  [
    "nornicctl status",
    async () =>
      expect([await answerTo("new", "PUT"), await answerTo("saved", "DELETE")]).toEqual([429, 200]),
  ],
  [
    "set-aside discard",
    async () => {
      await untilOk(`${machines.node("node").url}/leader`);
      expect(await answerTo("new", "PUT")).toBe(201);
    },
  ],
];

async function follow(page: Runbook, step: CodeBlock): Promise<void> {
  for (const [text, work] of BEFORE) if (step.text.includes(text)) await work();
  await page.follow(step);
  for (const [text, work] of AFTER) if (step.text.includes(text)) await work();
}

const isAboutSlowness = (step: CodeBlock) => troubleshooting.titleOf(step) === "Slow writes";

/** The sections on continuous backup need a cluster: see backup/runbook.test.ts. */
it.each(backup.steps(({ text }) => text.includes("nornicctl snapshot")))(
  `${BACKUP_PAGE}: runs the commands at line %i`,
  requires("curl"),
  (_, step) => follow(backup, step),
);

it.each(troubleshooting.steps((step) => !isAboutSlowness(step)))(
  `${PAGE}: runs the commands at line %i`,
  requires("curl"),
  (_, step) => follow(troubleshooting, step),
);

it(`${PAGE}: explain identifies a slow disk`, requires("curl", "strace"), async () => {
  for (const [, step] of troubleshooting.steps(isAboutSlowness))
    await follow(troubleshooting, step);
});

it("docs/operations/upgrade.md: its commands work on a single node", requires("curl"), async () => {
  for (const [, step] of upgrading.steps()) await upgrading.follow(step);
});
