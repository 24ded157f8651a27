import { writeFileSync } from "node:fs";
import path from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { prometheusMetrics } from "../../../pkg/runtime/node/index.ts";
import { testDirectory } from "../../harness/access.ts";
import {
  clusterEnvironments,
  type LogLine,
  recordingLogger,
} from "../../harness/embedded-cluster.ts";
import { httpRequest } from "../../harness/http-request.ts";
import {
  createReplicator,
  loadConfig,
  openGraph,
  openReplicator,
  openStateMachine,
} from "../../harness/library.ts";
import { untilServing } from "../../harness/readiness.ts";
import { CounterMachine } from "../../support/counter-machine.ts";
import { run } from "../../support/nornicctl.ts";

const WAIT = { timeout: 30_000, interval: 50 };
const ADMIN = { NORNICDB_ADMIN_ADDR: "127.0.0.1:0" };
const counter = {
  initial: () => ({ n: 0 }),
  apply: (state: { n: number }, add: number) => (state.n += add),
};

const standalone = (settings = {}) => ({
  NORNICDB_DATA_DIR: testDirectory(),
  NORNICDB_CLUSTER_THREADS: "single",
  ...settings,
});
const statusOf = async (url: string, authorization?: string) =>
  (await fetch(url, { method: "HEAD", headers: authorization ? { authorization } : {} })).status;

async function openCounter(env: Record<string, string>, options = {}) {
  const node = await openStateMachine(counter, { env }, options);
  onTestFinished(() => node.close());
  return { node, url: node.replicator.adminUrl() as string };
}

it.each(["raft", "ha_standby"] as const)(
  "serves nornicctl through a follower in mode %s",
  async (mode) => {
    const environments = await clusterEnvironments(mode, {
      ...ADMIN,
      NORNICDB_CLUSTER_THREADS: "single",
    });
    const members = await Promise.all(environments.map((env) => openCounter(env)));
    for (const { url } of members)
      await expect.poll(() => statusOf(`${url}/readyz`), WAIT).toBe(200);
    await untilServing(members.map(({ node }) => node));
    await members[0]!.node.apply(1, { requestId: "r" });
    const { node, url } = members.find((one) => !one.node.replicator.isLeader())!;
    const ctl = (...args: string[]) => run([...args, "--endpoint", url]);
    const links = async () =>
      (await httpRequest(`${url}/cluster/status`)).body.members
        .map((one: { http: string }) => one.http)
        .sort();
    await expect.poll(links, WAIT).toEqual(members.map((one) => one.url).sort());
    for (const command of ["status", "lag", "history", "member list", "explain"])
      await expect.poll(() => ctl(...command.split(" ")), WAIT).toMatchObject({ exit: 0 });
    expect((await ctl("verify")).out).toContain("replicas: equal");
    expect((await ctl("transfer-leader", node.replicator.nodeId())).exit).toBe(0);
    await expect.poll(() => statusOf(`${url}/leader`), WAIT).toBe(200);
  },
);

it.each(["worker", "single"])(
  "gives /metrics and the option metrics the same values with threads: %s",
  async (threads) => {
    const metrics = prometheusMetrics();
    const { node, url } = await openCounter(
      standalone({ ...ADMIN, NORNICDB_CLUSTER_THREADS: threads }),
      { metrics },
    );
    for (const add of [1, 2, 3]) await node.apply(add);
    const scrape = async () => (await fetch(`${url}/metrics`)).text();
    const syncs = (text: string) => Number(/^nornicdb_\w*sync\w*_count (\d+)/m.exec(text)?.[1]);
    expect(await scrape()).toMatch(/^nornicdb_proposals_total\{outcome="applied"\} 3$/m);
    expect(syncs(await scrape())).toBeGreaterThanOrEqual(3);
    await expect
      .poll(async () => syncs(await scrape()) - syncs(await metrics.text()), WAIT)
      .toBe(0);
  },
);

describe.each([
  ["openStateMachine", (env) => openStateMachine(counter, { env })],
  ["openReplicator", (env) => openReplicator({ env })],
  ["openGraph", (env) => openGraph({ env })],
  [
    "createReplicator",
    async (env) => {
      const replicator = createReplicator(loadConfig({ env }).config, new CounterMachine());
      await replicator.start();
      return { replicator, close: () => replicator.shutdown() };
    },
  ],
] as [
  string,
  (
    env: Record<string, string>,
  ) => Promise<Pick<Awaited<ReturnType<typeof openReplicator>>, "replicator" | "close">>,
][])("%s", (_, open) => {
  it("checks roles, serves no data, and closes its port with the node", async () => {
    const tokens = path.join(testDirectory(), "tokens");
    writeFileSync(
      tokens,
      "admin ops admin-0123456789abcdef\nmonitor prometheus monitor-0123456789abcdef\n",
    );
    const node = await open(standalone({ ...ADMIN, NORNICDB_AUTH_TOKENS_FILE: tokens }));
    onTestFinished(() => node.close());
    const url = node.replicator.adminUrl() as string;
    const routes = ["/readyz", "/metrics", "/admin/snapshot", "/nodes"];
    const statuses = (role?: string) =>
      Promise.all(
        routes.map((route) => statusOf(url + route, role && `Bearer ${role}-0123456789abcdef`)),
      );
    expect(await statuses()).toEqual([200, 401, 401, 404]);
    expect(await statuses("monitor")).toEqual([200, 200, 403, 404]);
    expect(await statuses("admin")).toEqual([200, 200, 200, 404]);
    expect(
      (await run(["verify", "--endpoint", url, "--token", "admin-0123456789abcdef"])).exit,
    ).toBe(0);
    expect(Object.keys((await httpRequest(`${url}/openapi.json`)).body.paths)).toContain(
      "/admin/reseed",
    );

    const second = standalone({ NORNICDB_ADMIN_ADDR: new URL(url).host });
    await expect(open(second)).rejects.toMatchObject({ details: { field: "NORNICDB_ADMIN_ADDR" } });
    await node.close();
    await (await open(second)).close();
  });
});

it("requires authentication beyond loopback", () => {
  for (const address of ["0.0.0.0:7474", "[::]:7474", "admin.example:7474"]) {
    const env = { NORNICDB_ADMIN_ADDR: address };
    expect(() => loadConfig({ env })).toThrow("without authentication");
    expect(
      loadConfig({ env: { ...env, NORNICDB_AUTH: "ops:a long password" } }).config.admin,
    ).toBeDefined();
  }
});

it("names the admin listener when an HTTP setting has no effect", async () => {
  const lines: LogLine[] = [];
  const logger = recordingLogger(lines);
  const { url } = await openCounter(standalone({ NORNICDB_HTTP_ADDR: "127.0.0.1:0" }), { logger });
  await (await openGraph({ env: standalone({ NORNICDB_HTTP_CONSOLE: "true" }), logger })).close();
  expect(url).toBeNull();
  expect(
    lines.filter(({ event }) => event === "configuration_doubtful").map(({ message }) => message),
  ).toEqual([
    expect.stringMatching(/^NORNICDB_HTTP_ADDR.*NORNICDB_ADMIN_ADDR/),
    expect.stringMatching(/^NORNICDB_HTTP_CONSOLE.*NORNICDB_ADMIN_ADDR/),
  ]);
});
