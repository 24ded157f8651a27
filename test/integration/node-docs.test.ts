import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { ask } from "../harness/ask.js";
import { NodeVolumes } from "../harness/full-disk.js";
import { Machines } from "../harness/machines.js";
import type { CodeBlock } from "../harness/markdown.js";
import { requires } from "../harness/prerequisites.js";
import { Runbook } from "../harness/runbook.js";
import { until } from "../harness/until.js";

const PAGE = "docs/operations/troubleshooting.md";
const SLOW_SYNC = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=300000"];

const folder = mkdtempSync(path.join(tmpdir(), "node-docs-"));
const volumes = new NodeVolumes();
let machines: Machines;
const [running, upgrading] = [PAGE, "docs/operations/upgrade.md"].map(
  (page) =>
    new Runbook(page, {
      cwd: folder,
      looksMax: 100,
      places: (step) =>
        machines.places(step).map((place) => ({
          ...place,
          environment: { ...place.environment, NORNICDB_ENDPOINT: machines.node("node").url },
        })),
    }),
) as [Runbook, Runbook];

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
  return (await ask(url, method, method === "PUT" ? {} : undefined)).status;
}

/** What the last restore has set aside takes all the room there is. */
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

/** What befalls the node before commands that contain a text; the page tells of it in prose. */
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
  ["rm -rf", () => until("writes are taken", async () => (await answerTo("new", "PUT")) === 201)],
];

async function follow(step: CodeBlock): Promise<void> {
  for (const [text, work] of BEFORE) if (step.text.includes(text)) await work();
  await running.follow(step);
  for (const [text, work] of AFTER) if (step.text.includes(text)) await work();
}

const isAboutSlowness = (step: CodeBlock) => running.titleOf(step) === "Slow";

it.each(running.steps((step) => !isAboutSlowness(step)))(
  `${PAGE}: the commands of line %i do what is said there`,
  requires("curl"),
  (_, step) => follow(step),
);

it(`${PAGE}: a slow disk is named as such`, requires("curl", "strace"), async () => {
  for (const [, step] of running.steps(isAboutSlowness)) await follow(step);
});

it("docs/operations/upgrade.md: its commands work on a single node", requires("curl"), async () => {
  for (const [, step] of upgrading.steps()) await upgrading.follow(step);
});
