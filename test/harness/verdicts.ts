import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { Client } from "../../cmd/nornicctl/client.ts";
import { run } from "../support/nornicctl.ts";
import { expectNoAlert } from "./alerts.ts";
import { requires } from "./prerequisites.ts";

/** Several refresh intervals, and far less than the minute for which an alert on a gauge waits. */
const GAUGE_REFRESH_MS = 5_000;

/** The exit code of `doctor`, followed by its output. */
export async function doctorOf(env: Record<string, string>, ...args: string[]): Promise<string> {
  const { exit, out, err } = await run(["doctor", ...args], env);
  return `exit ${exit}\n${err}${out}`;
}

export interface DeployedNode {
  /** The listener with its health checks and metrics. */
  readonly url: string;
  /** The variables and flags of `nornicctl` on its machine. */
  readonly env: Record<string, string>;
  readonly args?: readonly string[];
}

/**
 * Waits until no node has a problem. Each must then pass `doctor` and, where promtool is installed,
 * as in CI, raise none of the shipped alerts.
 */
export async function expectHealthy(nodes: readonly DeployedNode[]): Promise<void> {
  const clients = nodes.map(({ url, env }) => new Client({ endpoint: url }, env));
  const get = (route: string) =>
    Promise.all(clients.map(async (client) => (await client.send(route, {})).text()));
  const problemsIn = (text: string) => {
    const { replication, witness } = JSON.parse(text);
    return (replication ?? witness).problems;
  };
  await expect
    .poll(async () => (await get("/health")).flatMap(problemsIn), { interval: 250 })
    .toEqual([]);
  const earlier = await get("/metrics");
  for (const { env, args = [] } of nodes) expect(await doctorOf(env, ...args)).toMatch(/^exit 0\n/);
  if (requires("promtool").skip) return;
  // Some gauges are refreshed only once a second, so they can lag behind the health report. A counter
  // that has grown fails every attempt.
  const check = async () =>
    expectNoAlert((await get("/metrics")).map((later, at) => [earlier[at], later]));
  await check().catch(() => sleep(GAUGE_REFRESH_MS).then(check));
}
