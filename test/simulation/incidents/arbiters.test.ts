/** Only running nodes use an arbiter, so these incidents run a whole pair and its witness. */

import { expect, it } from "vitest";
import type { Client } from "../../../cmd/nornicctl/client.ts";
import { examineNode } from "../../../cmd/nornicctl/doctor/problems.ts";
import type { RunningNode } from "../../../cmd/nornicctl/doctor/recovery/context.ts";
import type { Plan } from "../../../cmd/nornicctl/doctor/recovery/plan.ts";
import { planRunning } from "../../../cmd/nornicctl/doctor/recovery/running.ts";
import { clusterStatus, replicationHealth } from "../../../pkg/admin/http/routes/health-body.ts";
import { repeated } from "../../support/lane-sampling.ts";
import { cutOff, pairSettings, startPair } from "../failover/deployments.ts";

type Pair = Awaited<ReturnType<typeof startPair>>;

const SETTLE_MS = 20_000;
const INCIDENTS = ["intact", "lost", "old", "corrupt", "unreachable"]
  .flatMap(
    (arbiter) =>
      ["running", "stopped", "lost"].flatMap((primary) =>
        ["current", "behind", "lost"].map((standby) => ({ arbiter, primary, standby })),
      ),
    // Without any disk, a pair is a new deployment.
  )
  .filter(({ primary, standby }) => primary !== "lost" || standby !== "lost");
type Incident = (typeof INCIDENTS)[number];

const start = (nodes: Pair, host: string): Promise<void> =>
  nodes.start([host], pairSettings({ HA_ROLE: host === "a" ? "primary" : "standby" }));

/** Runs `doctor --endpoint`, with the bodies of the admin routes in place of HTTP. */
async function doctor(nodes: Pair, host: string, lost?: string[]): Promise<Plan | undefined> {
  const admin = (action: string) => nodes.run(nodes.node(host).replicator.order(action, {}));
  const health = await nodes.health(host);
  const bodies: Record<string, () => unknown> = {
    "/health": () => ({ replication: replicationHealth(health) }),
    "/readyz/storage": () => ({}),
    "/cluster/status": () => clusterStatus(health),
    "/admin/accounts": () => admin("accounts"),
  };
  const client = { admin, json: async (route: string) => bodies[route]?.() } as unknown as Client;
  const node = { ...(await examineNode(client)), client, isLocal: false, options: { lost } };
  return planRunning(node as RunningNode);
}

/** @returns the acknowledged writes that some disk still has */
async function inject(nodes: Pair, { arbiter, primary, standby }: Incident): Promise<string[]> {
  const { witness } = nodes;
  await nodes.write("early");
  const old = witness.disk.snapshotFiles();
  if (standby !== "current") {
    nodes.kill("b");
    await nodes.time.advance(SETTLE_MS);
  }
  await nodes.write("late");
  if (primary === "stopped") nodes.kill("a");
  if (primary === "lost") nodes.wipe("a");
  if (standby === "lost") nodes.wipe("b");
  if (arbiter === "unreachable") cutOff(nodes, "w", "ab");
  else if (arbiter === "corrupt") {
    witness.crash("kill");
    witness.disk.corrupt("/leases/nornicdb.json", 20, 1);
    await expect(nodes.startWitness()).rejects.toThrow("is corrupt");
  } else if (arbiter !== "intact") await replaceWitness(nodes, arbiter === "old" ? old : new Map());
  if (standby !== "current") await start(nodes, "b");
  await nodes.time.advance(SETTLE_MS);
  return primary === "lost" && standby === "behind" ? ["early"] : ["early", "late"];
}

async function replaceWitness(nodes: Pair, image: ReadonlyMap<string, Uint8Array>): Promise<void> {
  nodes.witness.crash("kill");
  await nodes.witness.loadDisk(image);
  await nodes.startWitness();
}

/** Starts and reconnects what is left, and runs the plan for what is lost. */
async function repair(nodes: Pair, { arbiter, primary, standby }: Incident): Promise<void> {
  if (primary === "stopped") await start(nodes, "a");
  if (arbiter === "corrupt") await replaceWitness(nodes, new Map());
  for (const host of "ab") {
    nodes.network.setLink(host, "w", { cut: false });
    nodes.network.setLink("w", host, { cut: false });
  }
  await nodes.time.advance(SETTLE_MS);
  if (primary !== "lost") return;
  const plan = await doctor(nodes, "b", ["a"]);
  if (plan?.steps !== undefined) {
    expect(plan.steps.map(({ args }) => args.join(" "))).toEqual([
      "promote --force --others-stopped",
    ]);
    if (standby === "behind") expect(plan.loses).toContain("that only a had");
    await nodes.run(
      nodes.node("b").replicator.order("promote", { force: true, others_stopped: true }),
    );
  }
  await start(nodes, "a");
  await nodes.time.advance(SETTLE_MS);
}

it.each(
  repeated(
    INCIDENTS.filter((_, at) => at % 12 === 11),
    INCIDENTS,
  ),
)(
  "doctor passes a pair only with all surviving writes: arbiter $arbiter, primary $primary, standby $standby",
  async (incident) => {
    const { arbiter, primary, standby } = incident;
    const nodes = await startPair();
    const surviving = await inject(nodes, incident);
    const first = await doctor(nodes, "b");
    const isWorking = primary === "running" && arbiter !== "corrupt" && arbiter !== "unreachable";
    expect(first === undefined, first?.problem).toBe(isWorking);
    expect(first?.isOptional).not.toBe(true);
    if (standby !== "current") expect(first?.steps).toBeUndefined();
    await repair(nodes, incident);
    const plan = (await doctor(nodes, "a")) ?? (await doctor(nodes, "b"));
    if (plan === undefined) {
      for (const host of "ab")
        for (const id of surviving)
          expect(await nodes.has(host, id), `${id} on ${host}`).toBe(true);
      return nodes.write("after");
    }
    // A witness that has forgotten who was in sync may promote the node that was not.
    const mayFork =
      ["lost", "old"].includes(arbiter) && primary === "stopped" && standby !== "current";
    expect(mayFork, JSON.stringify(plan)).toBe(true);
    expect(plan.problem).toMatch(/salvage|forked|foreign/);
    expect(plan.steps).toBeUndefined();
  },
);
