import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { httpRequest } from "../harness/http-request.js";
import type { Nornicd } from "../harness/nornicd.js";
import { requires } from "../harness/prerequisites.js";
import { Machines } from "../harness/runbooks/machines.js";
import type { CodeBlock } from "../harness/runbooks/markdown.js";
import { Runbook } from "../harness/runbooks/runbook.js";
import { until } from "../harness/until.js";
import { Writer } from "../harness/workloads/writer.js";

const PAGE = "docs/operations/raft.md";
const FOUNDERS = ["n1", "n2", "n3"];
const IDS = [...FOUNDERS, "n4", "n5"];

/** The test nodes connect by IP address, so their certificates need one instead of a host name. */
const HOST_OF_CERTIFICATE = ["DNS:$node.db.example", "IP:127.0.0.1"] as const;

const folder = mkdtempSync(path.join(tmpdir(), "cluster-docs-"));
let machines: Machines;
const page = new Runbook(PAGE, {
  cwd: folder,
  attemptsMax: 100,
  shells: (step) =>
    machines.shells(step).map((place) => ({
      ...place,
      substitutions: [...(place.substitutions ?? []), HOST_OF_CERTIFICATE],
    })),
});
const [settings] = page.of("yaml") as [CodeBlock];

beforeAll(async () => {
  machines = await Machines.open(folder, IDS);
  for (const id of IDS) configure(id, settings.text);
  configure("n5", settings.text.replace("cluster_id: nornicdb", "cluster_id: copy"));
  await Promise.all(FOUNDERS.map((id) => machines.start(id)));
  await until("n1 leads", async () => (await leader()) === machines.node("n1") || handOver());
});
afterAll(async () => {
  await machines.close();
  rmSync(folder, { recursive: true });
});

/** Adapts the page's settings for n1 to the given node. */
function configure(id: string, yaml: string): void {
  const own = yaml.replace("node_id: n1", `node_id: ${id}`).replace("addr: n1.", `addr: ${id}.`);
  machines.configure(id, own);
}

function leader(): Promise<Nornicd> {
  return until("a node leads", async () => {
    for (const node of machines.running()) {
      if ((await httpRequest(`${node.url}/leader`)).status === 200) return node;
    }
    return undefined;
  });
}

async function handOver(): Promise<false> {
  const { url } = await leader();
  await httpRequest(`${url}/admin/cluster/transfer-leadership`, "POST", { target: "n1" });
  return false;
}

/** Waits until all given members are voters and have the graph node. */
async function holds(ids: readonly string[], nodeId: string): Promise<void> {
  await until(`${ids} vote`, async () => {
    const { members } = (await httpRequest(`${(await leader()).url}/cluster/status`)).body;
    const voters = members.filter(({ role }: { role: string }) => role !== "learner");
    return voters.length === ids.length;
  });
  for (const id of ids) {
    const { url } = machines.node(id);
    await until(`${id} has ${nodeId}`, async () => {
      return (await httpRequest(`${url}/nodes/${nodeId}?consistency=ONE`)).status === 200;
    });
  }
}

const write = async (nodeId: string) => {
  const { status, text } = await httpRequest(`${(await leader()).url}/nodes/${nodeId}`, "PUT", {});
  expect(status, text).toBe(201);
};

/** Restarts the nodes with their original addresses and settings. */
async function restartNodes(ids: readonly string[]): Promise<void> {
  for (const id of ids) {
    await machines.stop(id);
    configure(id, settings.text);
  }
  await Promise.all(ids.map((id) => machines.start(id)));
  await until("all are well", async () => {
    const { members } = (await httpRequest(`${(await leader()).url}/cluster/status`)).body;
    return members.every(({ healthy }: { healthy: boolean }) => healthy);
  });
}

let writer: Writer;
let story = "";
let lost = "";

/** Setup that the page describes in prose, keyed by the section that needs it. */
const BEFORE: Readonly<Record<string, () => Promise<void>>> = {
  "Rolling restart": async () => {
    const urls = FOUNDERS.map((id) => machines.node(id).url);
    writer = new Writer(urls, "none is asked for");
    await writer.more();
  },
  "Diagnose an incident": async () => {
    const gone = await leader();
    lost = IDS.find((id) => FOUNDERS.includes(id) && machines.node(id) === gone) as string;
    await machines.stop(lost, "SIGKILL");
    await leader();
  },
  "Back up and restore": () => write("saved"),
  "Change all addresses": () => restartNodes(["n2"]),
  "Rename a node": async () => {
    await restartNodes(FOUNDERS);
    expect((await httpRequest(`${machines.node("n5").url}/nodes/saved`)).status).toBe(200);
    await machines.stop("n5");
    await write("kept");
  },
  "Rename a cluster": async () => {
    for (const id of ["n2", "n3"]) configure(id, settings.text);
  },
  "Convert a single node": async () => {
    for (const id of FOUNDERS) await machines.stop(id, "SIGKILL");
    for (const id of FOUNDERS) rmSync(machines.dataOf(id), { recursive: true });
    configure("n1", "data_dir: /var/lib/nornic");
    await machines.start("n1");
    expect((await httpRequest(`${machines.node("n1").url}/nodes/alone`, "PUT", {})).status).toBe(
      201,
    );
    await machines.stop("n1");
    configure("n1", settings.text.replace(/^ *node_id: .*$/m, ""));
    for (const id of ["n2", "n3"]) configure(id, settings.text);
  },
};

/** Manual steps and checks that follow a block, keyed by a substring of the block. */
const AFTER: readonly (readonly [string, () => unknown])[] = [
  [
    "restart nornicd\nuntil",
    async () => {
      await writer.more();
      await writer.stop();
      const { nodes } = (await httpRequest(`${(await leader()).url}/counts`)).body;
      expect(nodes).toBeGreaterThanOrEqual(writer.acknowledged);
    },
  ],
  [
    "openssl",
    () => {
      for (const id of FOUNDERS) {
        const copy = (name: string, as: string) =>
          copyFileSync(path.join(folder, name), path.join(machines.settingsOf(id), as));
        copy("ca.pem", "ca.pem");
        copy(`${id}.pem`, "node.pem");
        copy(`${id}.key`, "node.key");
      }
    },
  ],
];

const REJOIN_SECTION = "Rejoin the other nodes";
/** The graph node that every member must have after a section. */
const THEN_ALL_HAVE: Readonly<Record<string, string>> = {
  "Back up and restore": "saved",
  "Rename a cluster": "kept",
  "Convert a single node": "alone",
};
const begun = new Set<string>();

it.each(page.steps())(
  `${PAGE}: runs the commands at line %i`,
  requires("curl", "openssl"),
  async (_, step) => {
    const title = page.titleOf(step);
    if (!begun.has(title)) await BEFORE[title]?.();
    begun.add(title);
    const output = await page.follow(step);
    for (const [text, work] of AFTER) if (step.text.includes(text)) await work();
    if (title === "Diagnose an incident" && story === "") story = output;
    const nodeId = THEN_ALL_HAVE[title];
    if (nodeId === undefined || !page.isLastOfSection(step)) return;
    if (title === "Back up and restore") {
      for (const [, more] of page.steps((one) => page.titleOf(one) === REJOIN_SECTION))
        await page.follow(more);
    }
    if (title === "Convert a single node") for (const id of ["n2", "n3"]) await machines.start(id);
    await holds(FOUNDERS, nodeId);
  },
);

it(
  `${PAGE}: explain reports node names, durations and the next command`,
  requires("curl", "openssl"),
  () => {
    expect(story).toMatch(/^ {2}n\d has been the leader since \S+, for \d+ (s|min): /m);
    expect(story).toMatch(/^ {2}\S+: n\d became leader: n\d has been silent for [\d.]+ s\.$/m);
    expect(story).toMatch(/^ {2}Writes paused for [\d.]+ s\.$/m);
    expect(story).toContain("  No acknowledged write was lost: ");
    expect(story).toContain(`  ${lost} does not answer`);
    expect(story).toContain(`  next: start ${lost}`);
  },
);
