import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { getJson, httpRequest } from "../harness/http-request.ts";
import { requires } from "../harness/prerequisites.ts";
import { forcePromotion } from "../harness/promotion.ts";
import { untilOk } from "../harness/readiness.ts";
import { Machines } from "../harness/runbooks/machines.ts";
import type { CodeBlock } from "../harness/runbooks/markdown.ts";
import { Runbook } from "../harness/runbooks/runbook.ts";
import { until } from "../harness/until.ts";
import { run } from "../support/nornicctl.ts";

const PAGE = "docs/operations/standby.md";
/** The page's witness settings, for a separate machine. */
const WITNESS = `witness: true
data_dir: /var/lib/nornic
cluster: {bind_addr: "w.db.example:7688", secret_file: /etc/nornic/secret}
`;
/** Shortens failover to about one second. */
const FAST = "    heartbeat_ms: 200\n    failover_timeout: 1s\n    lease_ttl: 1s\n";

const folder = mkdtempSync(path.join(tmpdir(), "ha-docs-"));
let machines: Machines;
let file = "";
const page = new Runbook(PAGE, {
  cwd: folder,
  sections: (title) => title !== "The arbiter",
  attemptsMax: 100,
  shells: (step) =>
    machines.shells(step).map((place) => ({
      ...place,
      substitutions: [...(place.substitutions ?? []), ...["show", "replay", "discard"].map(named)],
    })),
});
const restore = new Runbook("docs/operations/backup-restore.md", {
  cwd: folder,
  sections: (title) => title === "Restore a pair",
  continues: page,
  shells: (step) => machines.shells(step),
});
const named = (verb: string) => [`salvage ${verb} ID`, `salvage ${verb} ${file}`] as const;
const [settings] = page.of("yaml") as [CodeBlock];

beforeAll(async () => {
  machines = await Machines.open(folder, ["w", "a", "b"]);
  machines.configure("w", WITNESS);
  configure(settings.text);
  await machines.start("w");
});
afterAll(async () => {
  await machines.close();
  rmSync(folder, { recursive: true });
});

/** Configures node a as on the page, and node b with ids and addresses swapped. */
function configure(yaml: string): void {
  const own = `${yaml}\n${FAST}`;
  machines.configure("a", own);
  const exchanged = own
    .replace("node_id: a", "node_id: b")
    .replace("role: primary", "role: standby")
    .replace("bind_addr: a.", "bind_addr: b.")
    .replace("peer_addr: b.", "peer_addr: a.");
  machines.configure("b", exchanged);
}

const url = (id: string) => machines.node(id).url;
const leads = (id: string) =>
  until(`${id} is primary`, async () => (await httpRequest(`${url(id)}/primary`)).status === 200);
const inSync = (id: string) =>
  until(`${id} is in sync`, async () => (await httpRequest(`${url(id)}/sync`)).status === 200);
const has = async (id: string, thing: string) =>
  (await httpRequest(`${url(id)}/nodes/${thing}?consistency=ONE`)).status === 200;

async function write(id: string, thing: string): Promise<void> {
  const { status, text } = await httpRequest(`${url(id)}/nodes/${thing}`, "PUT", {});
  expect(status, text).toBe(201);
}

/** Setup that the page describes in prose, keyed by a substring of the block that needs it. */
const BEFORE: readonly (readonly [string, () => Promise<unknown>])[] = [
  ["$A switchover", () => inSync("b")],
  ["# on b\nsystemctl stop", () => inSync("a")],
  ["$A status", () => leads("a")],
  [
    "--others-stopped",
    async () => {
      await startNewPair(settings.text.replace(/^ *arbiter.*$/gm, ""));
      await machines.stop("a", "SIGKILL");
    },
  ],
  ["salvage list", loseWrites],
  ["# on a and b\nsystemctl restart", startStandalone],
];

const order = async (id: string, ...args: string[]) =>
  (await run(["--endpoint", url(id), ...args])).exit === 0;

async function emptyAll(): Promise<void> {
  for (const id of ["w", "a", "b"]) {
    await machines.stop(id, "SIGKILL");
    rmSync(machines.dataOf(id), { recursive: true });
  }
}

/** Starts node a in standalone mode and writes to it, ready for conversion to a pair. */
async function startStandalone(): Promise<void> {
  await emptyAll();
  machines.configure("a", "data_dir: /var/lib/nornic");
  await Promise.all(["w", "a"].map((id) => machines.start(id)));
  await write("a", "alone");
  configure(settings.text);
  machines.configure("a", `${settings.text.replace(/^ *node_id: .*$/m, "")}\n${FAST}`);
}

/** Replaces the pair with a new one, and waits until the standby is in sync. */
async function startNewPair(yaml: string): Promise<void> {
  await emptyAll();
  configure(yaml);
  await Promise.all(["w", "a", "b"].map((id) => machines.start(id)));
  await inSync("b");
}

/** Makes the former primary rejoin with an unreplicated write, which creates a salvage file. */
async function loseWrites(): Promise<void> {
  await startNewPair(settings.text);
  const logged = machines.node("a").log().length;
  await machines.stop("b", "SIGKILL");
  await until("a continues alone", async () =>
    machines.node("a").log().includes('"event":"degraded"', logged),
  );
  await write("a", "lost");
  await machines.stop("a", "SIGKILL");
  await machines.start("b");
  await forcePromotion(async (...args) => {
    const result = await run(["--endpoint", url("b"), ...args]);
    return { ...result, code: result.exit };
  });
  await machines.start("a");
  file = await until("there is a file", async () => {
    const { files } = await getJson(`${url("a")}/admin/salvage`);
    return files[0]?.id;
  });
}

/** Either node may win the promotion after the primary's restart, as the page says. */
async function restoreRoles(): Promise<void> {
  const standby = await until("a standby is in sync", async () => {
    for (const id of ["a", "b"])
      if ((await httpRequest(`${url(id)}/sync`)).status === 200) return id;
    return undefined;
  });
  if (standby === "a") expect(await order("b", "switchover")).toBe(true);
  await untilOk(`${url("a")}/primary`);
}

const isConversion = (step: CodeBlock) => page.titleOf(step) === "Convert a single node";

async function follow(step: CodeBlock): Promise<void> {
  for (const [text, work] of BEFORE) if (step.text.includes(text)) await work();
  const title = page.isLastOfSection(step) ? page.titleOf(step) : "";
  if (title === "Change the address of a node") await restoreRoles();
  await page.follow(step);
  if (title === "Set up a pair") await machines.expectHealthy();
}

async function bothHave(nodeId: string): Promise<void> {
  for (const id of ["a", "b"]) await until(`${id} has ${nodeId}`, () => has(id, nodeId));
}

it.each(page.steps((step) => !isConversion(step)))(
  `${PAGE}: runs the commands at line %i`,
  requires("curl"),
  (_, step) => follow(step),
);

it("docs/operations/backup-restore.md: restores a pair", requires("curl"), async () => {
  await write("b", "saved");
  const snapshot = machines.localize("b", "/var/backups/nornic.snap");
  expect(await order("b", "snapshot", "save", snapshot)).toBe(true);
  await write("b", "later");
  for (const step of restore.of("sh")) await restore.follow(step);
  await bothHave("saved");
  expect([await has("a", "later"), await has("b", "later")]).toEqual([false, false]);
});

it(`${PAGE}: converts a single node`, requires("curl"), async () => {
  for (const [, step] of page.steps(isConversion)) await follow(step);
  await bothHave("alone");
});
