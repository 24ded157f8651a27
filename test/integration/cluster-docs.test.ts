import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { getJson, healthOf, httpRequest } from "../harness/http-request.ts";
import type { Nornicd } from "../harness/nornicd.ts";
import { requires } from "../harness/prerequisites.ts";
import { untilOk, untilPeersFollow } from "../harness/readiness.ts";
import { Machines } from "../harness/runbooks/machines.ts";
import type { CodeBlock } from "../harness/runbooks/markdown.ts";
import { Runbook, type Shell } from "../harness/runbooks/runbook.ts";
import { until } from "../harness/until.ts";
import { run } from "../support/nornicctl.ts";

const FOUNDERS = ["n1", "n2", "n3"];
const IDS = [...FOUNDERS, "n4", "n5"];

/** The test nodes connect by IP address, so their certificates need one instead of a host name. */
const HOST_OF_CERTIFICATE = ["DNS:$node.db.example", "IP:127.0.0.1"] as const;

const folder = mkdtempSync(path.join(tmpdir(), "cluster-docs-"));
let machines: Machines;
const [shown] = new Runbook("docs/operations/deploy.md", { cwd: folder }).of("yaml") as [CodeBlock];
/** The deployment's settings for `nornicd`, without a backup or authentication. */
const settings = shown.text.replace(/^(files|auth_tokens_file|admin|backup):.*\n/gm, "");

/** Runs a step with the variables that the deployment page exports. */
function shells(step: CodeBlock): readonly Shell[] {
  const endpoints = FOUNDERS.map((id) => `http://${id}.db.example:7474`).join();
  return machines.shells(step).map(({ environment, substitutions = [] }) => {
    const etc = new Map(substitutions).get("/etc/nornic");
    return {
      environment: {
        ...environment,
        NORNICDB_ENDPOINT: machines.localize("n1", endpoints),
        ...(etc && { NORNICDB_CONFIG: `${etc}/nornicd.yaml` }),
      },
      substitutions: [...substitutions, HOST_OF_CERTIFICATE],
    };
  });
}

beforeAll(async () => {
  machines = await Machines.open(folder, IDS);
  for (const id of IDS) machines.configure(id, settings);
  machines.configure(
    "n5",
    settings
      .replace("cluster_id: nornicdb", "cluster_id: copy")
      .replace(/ peers: .*/, " peers: [n5:n5.db.example:7688]"),
  );
  await Promise.all(FOUNDERS.map((id) => machines.start(id)));
  if ((await leader()) !== machines.node("n1")) await handOver();
});
afterAll(async () => {
  await machines.close();
  rmSync(folder, { recursive: true });
});

function leader(): Promise<Nornicd> {
  return until("a node leads", async () => {
    for (const node of machines.running()) {
      if ((await httpRequest(`${node.url}/leader`)).status === 200) return node;
    }
    return undefined;
  });
}

async function handOver(): Promise<void> {
  const { url } = await leader();
  await untilPeersFollow(() => healthOf(url));
  const route = `${url}/admin/cluster/transfer-leadership`;
  const { status, text } = await httpRequest(route, "POST", { target: "n1" });
  expect(status, text).toBe(200);
  await untilOk(`${machines.node("n1").url}/leader`);
}

/** Waits until all given members are voters and have the graph node. */
async function holds(ids: readonly string[], nodeId: string): Promise<void> {
  await until(`${ids} vote`, async () => {
    const { members } = await getJson(`${(await leader()).url}/cluster/status`);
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

const nornicctl = async (...args: string[]) => run([...args, "--endpoint", (await leader()).url]);

function installCertificates(): void {
  for (const id of FOUNDERS) {
    const copy = (name: string, as: string) =>
      copyFileSync(path.join(folder, name), path.join(machines.settingsOf(id), as));
    copy("ca.pem", "ca.pem");
    copy(`${id}.pem`, "node.pem");
    copy(`${id}.key`, "node.key");
  }
}

const covered = new Set<string>();

/**
 * Declares the test of one section. The sections share a cluster, and run in order.
 * @param around - adds the setup that the page describes in prose, and the checks
 */
function section(
  file: string,
  title: string,
  around = (follow: () => Promise<void>): Promise<void> => follow(),
): void {
  const sections = (one: string) => one === title;
  const page = new Runbook(`docs/operations/${file}`, {
    cwd: folder,
    attemptsMax: 100,
    shells,
    sections,
  });
  covered.add(title);
  it(`${file}: ${title}`, requires("curl", "openssl"), () =>
    around(async () => {
      expect(page.of("sh")).not.toEqual([]);
      for (const step of page.of("sh")) {
        await page.follow(step);
        if (step.text.includes("openssl")) installCertificates();
      }
    }),
  );
}

section("raft.md", "Check status");
section("raft.md", "Add a node");
section("raft.md", "Remove a node");
section("raft.md", "Move the leader");

it(
  "explain reports node names, durations and the next command",
  requires("curl", "openssl"),
  async () => {
    await write("saved");
    await holds(FOUNDERS, "saved");
    expect(await leader()).toBe(machines.node("n2"));
    await machines.stop("n2", "SIGKILL");
    await until("n2 is reported", async () =>
      (await nornicctl("explain")).out.includes("next: start n2"),
    );
    const { out } = await nornicctl("explain");
    expect(out).toMatch(/^ {2}n\d has been the leader since \S+, for \d+ (s|min): /m);
    expect(out).toMatch(/^ {2}\S+: n\d became leader: n\d has been silent for [\d.]+ s\.$/m);
    expect(out).toMatch(/^ {2}Writes paused for [\d.]+ s\.$/m);
    expect(out).toContain("  No acknowledged write was lost: ");
    expect(out).toContain("  n2 does not answer");
  },
);

section("incidents.md", "Writes fail with `NO_LEADER` or `NO_QUORUM`", async (follow) => {
  for (const id of ["n2", "n3"]) await machines.stop(id, "SIGKILL");
  await follow();
  await holds(FOUNDERS, "saved");
});

section("backup-restore.md", "Clone a cluster", async (follow) => {
  const snapshot = machines.localize("n1", "/var/backups/nornic.snap");
  expect(await nornicctl("snapshot", "save", snapshot)).toMatchObject({ exit: 0 });
  await follow();
  const { url } = machines.node("n5");
  await until("n5 leads", async () => (await httpRequest(`${url}/leader`)).status === 200);
  expect((await httpRequest(`${url}/nodes/saved`)).status).toBe(200);
  await machines.stop("n5");
});

section("raft.md", "Change the address of a node");
section("raft.md", "Rename a node");

section("backup-restore.md", "Rename a cluster", async (follow) => {
  for (const id of ["n2", "n3"]) machines.configure(id, settings);
  await follow();
  await holds(FOUNDERS, "saved");
});

section("security.md", "Enable TLS between nodes", async (follow) => {
  await follow();
  await machines.expectHealthy();
});
section("raft.md", "Change all addresses");

section("raft.md", "Convert a single node", async (follow) => {
  for (const id of FOUNDERS) await machines.stop(id, "SIGKILL");
  for (const id of FOUNDERS) rmSync(machines.dataOf(id), { recursive: true });
  machines.configure("n1", "data_dir: /var/lib/nornic");
  await machines.start("n1");
  await write("alone");
  await machines.stop("n1");
  for (const id of FOUNDERS) machines.configure(id, settings);
  await follow();
  for (const id of ["n2", "n3"]) await machines.start(id);
  await holds(FOUNDERS, "alone");
});

it("raft.md has no other commands than those that deploy-docs.test.ts runs", () => {
  const page = new Runbook("docs/operations/raft.md", {
    cwd: folder,
    sections: (title) => !covered.has(title),
  });
  expect(new Set(page.of("sh").map((step) => page.titleOf(step)))).toEqual(
    new Set(["Replace a disk"]),
  );
});
