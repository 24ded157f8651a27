/** The remedies that `recovery-processes.test.ts` lacks, also with real processes. */

import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import Database from "better-sqlite3";
import { describe, expect, it, onTestFinished } from "vitest";
import {
  type Environment,
  loopbackAddresses,
  type Topology,
} from "../../../cmd/testing/launcher/index.ts";
import { DoctoredCluster } from "../../harness/doctored-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import { bundleUrl, NORNICD } from "../../harness/nornicd.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";
import { run } from "../../support/nornicctl.ts";

/** Its state depends on the node, and it throws at `poison`. A message is a command, or `read`. */
const APPLICATION = `
import { defineStateMachine, openStateMachine } from ${JSON.stringify(bundleUrl("index"))};
const node = await openStateMachine(defineStateMachine({
  onException: "stop",
  initial: () => [],
  apply(state, command) {
    state.push(command + process.env.NORNICDB_CLUSTER_NODE_ID);
    if (command === "poison") throw new Error("a bug in the application");
  },
}), { env: process.env });
process.on("message", async (command) => {
  const call = command === "read" ? node.read((state) => state.join()) : node.apply(command).then(() => "ok");
  process.send(await call.catch((error) => error.code));
});
console.log(JSON.stringify({ event: "listening", http: node.replicator.adminUrl() }));
`;

async function deploy(
  topology: Topology,
  ids: readonly string[],
  settings: Environment = {},
  source?: string,
): Promise<DoctoredCluster> {
  const directory = mkdtempSync(path.join(tmpdir(), "remedies-"));
  const program = source === undefined ? NORNICD : path.join(directory, "application.mjs");
  if (source !== undefined) writeFileSync(program, source);
  const cluster = new DoctoredCluster({
    topology,
    addresses: await loopbackAddresses(ids),
    directory,
    environment: () => ({
      ...(topology.mode === "standalone" && { NORNICDB_BACKUP_URL: `file://${directory}/backup` }),
      ...settings,
    }),
    process: { program, ipc: source !== undefined },
  });
  onTestFinished(() => cluster.destroy());
  await cluster.start(...ids);
  for (const id of ids) await ready(cluster, id);
  return cluster;
}

const ready = (cluster: DoctoredCluster, id: string) =>
  until(`${id} is ready`, () => cluster.isOk(id, "/readyz"));
const has = (cluster: DoctoredCluster, id: string, key: string) =>
  until(`${id} has ${key}`, () => cluster.isOk(id, `/nodes/${key}`));
const ctl = (cluster: DoctoredCluster, id: string, ...args: string[]) =>
  run([...args, "--endpoint", cluster.node(id).url], {
    ...cluster.environmentOf(id),
    NORNICDB_HTTP_ADDR: "127.0.0.1:0",
    NORNICDB_BOLT_ENABLED: "false",
  });

async function put(cluster: DoctoredCluster, id: string, key: string): Promise<void> {
  await ready(cluster, id);
  const { status } = await httpRequest(`${cluster.node(id).url}/nodes/${key}`, "PUT", {
    properties: { v: 777 },
  });
  expect(status).toBe(201);
}

function call(cluster: DoctoredCluster, id: string, command: string): Promise<unknown> {
  return new Promise((resolve) => cluster.node(id).process.once("message", resolve).send(command));
}

/** Waits for the plan with this first step, and executes it once. */
async function resolve(
  cluster: DoctoredCluster,
  id: string,
  command: string,
  ...flags: string[]
): Promise<void> {
  const plan = async (): Promise<string> => {
    const { out, err } = await ctl(cluster, id, "doctor", ...flags);
    return out + err;
  };
  await expect.poll(plan, { interval: 1_000 }).toMatch(new RegExp(`step 1 +nornicctl ${command}`));
  expect(await cluster.doctor(id, ...flags)).toMatch(
    new RegExp(`^exit 0\n.*\\$ nornicctl ${command}`, "s"),
  );
}

describe("remedies with real processes", () => {
  const ADMIN = { NORNICDB_ADMIN_ADDR: "127.0.0.1:0" };

  it("promote", repetition(), async () => {
    const cluster = await deploy(
      { mode: "ha_standby", members: ["a", "b"], witness: "w" },
      ["w", "a", "b"],
      { NORNICDB_CLUSTER_HA_AUTO_FAILOVER: "false" },
    );
    await until(
      "b is in sync",
      async () =>
        (await httpRequest(`${cluster.node("b").url}/health`)).body.replication.in_sync === true,
    );
    await put(cluster, "a", "kept");
    await cluster.kill("a");
    await resolve(cluster, "b", "promote(?! --)");
    await has(cluster, "b", "kept");
  });

  it("salvage replay", async () => {
    const cluster = await deploy({ mode: "ha_standby", members: ["a", "b"] }, ["a", "b"], {
      NORNICDB_CLUSTER_HA_SYNC_MODE: "async",
    });
    await put(cluster, "a", "shared");
    await has(cluster, "b", "shared");
    await cluster.kill("b", "SIGTERM");
    await put(cluster, "a", "left");
    await cluster.kill("a");
    await cluster.start("b");
    await resolve(cluster, "b", "promote --force", "--lost", "a");
    await cluster.start("a");
    await resolve(cluster, "a", "salvage replay", "--keep", "salvage");
    await has(cluster, "b", "left");
  });

  it("backup replace", repetition(), async () => {
    const cluster = await deploy({ mode: "standalone" }, ["a"]);
    await cluster.write(1);
    await cluster.lose("a");
    // An empty node does not start beside a backup that holds a database.
    const environment = { NORNICDB_BACKUP_URL: `file://${cluster.directory}/other` };
    await cluster.launch("a", { environment });
    await put(cluster, "a", "chosen");
    await cluster.kill("a", "SIGTERM");
    await cluster.start("a");
    await resolve(cluster, "a", "backup replace", "--keep", "a");
    await cluster.write(1);
  });

  it("skip-entry", repetition(), async () => {
    const cluster = await deploy({ mode: "standalone" }, ["a"], ADMIN, APPLICATION);
    expect(await call(cluster, "a", "kept-")).toBe("ok");
    expect(await call(cluster, "a", "poison")).not.toBe("ok");
    await cluster.kill("a");
    expect(await cluster.doctor("a")).toMatch(/^exit 0\n.*skip-entry/s);
    await cluster.start("a");
    expect(await call(cluster, "a", "read")).toBe("kept-a");
  });

  it("verify --keep and member remove", repetition(), async () => {
    const voters = ["a", "b", "c"];
    const cluster = await deploy({ mode: "raft", voters }, voters, ADMIN, APPLICATION);
    const leader = await until("a leader", () => cluster.findLeader());
    const lost = voters.find((id) => id !== leader) as string;
    expect(await call(cluster, leader, "on-")).toBe("ok");
    await ctl(cluster, leader, "verify");
    await resolve(cluster, leader, "verify --keep", "--keep", leader);
    for (const id of voters)
      await expect.poll(() => call(cluster, id, "read")).toBe(`on-${leader}`);
    await cluster.lose(lost);
    await resolve(cluster, leader, "member remove", "--lost", lost);
    expect(
      (await httpRequest(`${cluster.node(leader).url}/cluster/status`)).body.members,
    ).toHaveLength(2);
  });

  it("region give-up, readmit, repair and rejoin", repetition(), async () => {
    const cluster = await deploy({ mode: "multi_region", regions: { eu: ["e"], us: ["u"] } }, [
      "e",
      "u",
    ]);
    await put(cluster, "u", "x");
    await has(cluster, "e", "x");
    await cluster.kill("u", "SIGTERM");
    await resolve(cluster, "e", "region give-up", "--lost", "us");
    await put(cluster, "e", "alone");
    await cluster.start("u");
    await resolve(cluster, "e", "region readmit");
    await has(cluster, "u", "alone");

    // The next change of x gives its altered copy a valid hash.
    const store = new Database(path.join(cluster.folder("u"), "graph.db"));
    await cluster.kill("u", "SIGTERM");
    store
      .exec("UPDATE region_things SET text = replace(text, ',777]', ',123]') WHERE key = 'n:x'")
      .close();
    await cluster.start("u");
    await httpRequest(`${cluster.node("e").url}/nodes/x`, "PATCH", { properties: { w: 1 } });
    const properties = async () =>
      (await httpRequest(`${cluster.node("u").url}/nodes/x`)).body.properties;
    await expect.poll(properties).toEqual({ v: 123, w: 1 });
    await ctl(cluster, "e", "verify");
    await resolve(cluster, "u", "region repair", "--keep", "eu");
    expect(await properties()).toEqual({ v: 777, w: 1 });

    await cluster.kill("e", "SIGTERM");
    await cluster.lose("u");
    await cluster.start("u");
    await put(cluster, "u", "stray");
    await cluster.start("e");
    await resolve(cluster, "u", "region rejoin", "--keep", "eu");
    await has(cluster, "u", "x");
  });
});
