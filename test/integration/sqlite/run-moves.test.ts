import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, it } from "vitest";
import { clusterEnvironments } from "../../harness/embedded-cluster.ts";
import { LAUNCHER } from "../../harness/nornicd.ts";
import { SERVER, Server, servingFirst } from "../../harness/served.ts";
import { until } from "../../harness/until.ts";
import { repetition } from "../../support/lane-sampling.ts";

async function deploy(mode: "raft" | "ha_standby", settings = {}, flags = []): Promise<Server[]> {
  const servers = [];
  for (const env of await clusterEnvironments(mode, settings))
    servers.push(await Server.create(env));
  for (const server of servers) server.run(SERVER, flags);
  const [leader, ...others] = await servingFirst(servers);
  for (const { current } of others) await current.prints("[application_standby]");
  await until("all members are healthy", () => leader.passes("/cluster/health"));
  return [leader, ...others];
}

async function restart(server: Server, release: string): Promise<void> {
  expect(await server.current.signal("SIGTERM")).toBe(0);
  server.write("release", release);
  await server.run(SERVER).prints("[application_standby]");
}

const gaugeOf = async (server: Server) =>
  /^nornicdb_application_serving (\d)$/m.exec(await (await server.admin("/metrics")).text())?.[1];

it("every member shows where the application serves, or why it does not", async () => {
  const [leader, follower] = await deploy("raft");
  expect(await follower.ctl("wait")).toMatch(/^exit 0/);
  expect(await follower.ctl("status")).toMatch(
    new RegExp(`^exit 0\n.*application +serves on ${leader.id}\n.* serving$`, "ms"),
  );
  expect([await gaugeOf(leader), await gaugeOf(follower)]).toEqual(["1", "0"]);

  leader.request("/hang").catch(() => {});
  await until("the cluster is unhealthy", async () => !(await follower.passes("/cluster/health")));
  const blocked = `does not serve on ${leader.id}: the application's event loop has been blocked`;
  const isReported = async () => (await (await follower.admin("/health")).text()).includes(blocked);
  await until("the follower has the problem", isReported);
  for (const args of [["status"], ["doctor"], ["wait", "--timeout", "1s"]])
    expect(await follower.ctl(...args)).toMatch(new RegExp(`^exit 2\n.*${blocked}`, "s"));
  expect([await gaugeOf(leader), await follower.passes("/readyz")]).toEqual(["0", true]);
});

it("RN-12 an endless statement moves the application", async () => {
  const settings = { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" };
  const [leader, ...others] = await deploy("raft", settings, ["--hang-timeout", "1s"]);
  expect((await leader.request("/write")).ok).toBe(true);
  leader.request("/endless").catch(() => {});
  await leader.current.prints("did not serve for 1 s (a statement has stalled");
  const [successor] = await servingFirst(others);
  expect(successor.current.err).toContain("[application_takeover]");
  expect(await successor.query("SELECT v FROM visits")).toEqual(["request"]);
});

it(
  "RN-12 a statement has no timeout while its job runs, and then ends the leader's run",
  repetition(),
  async () => {
    const settings = { NORNICDB_CLUSTER_APPLY_TIMEOUT: "1s" };
    const [leader, ...others] = await deploy("raft", settings, ["--hang-timeout", "3s"]);
    expect((await leader.request("/write")).ok).toBe(true);
    others[0].write(
      "job.cjs",
      `require("better-sqlite3")("app.db").exec(\`INSERT INTO visits WITH RECURSIVE n (i) AS
      (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n WHERE i < 0\`)`,
    );
    const job = others[0].node([LAUNCHER, "run", "--once", "--", "node", "job.cjs"]);
    await leader.current.prints("[apply_stalled]");
    await sleep(6_000);
    expect(leader.current.err).not.toContain("application_failed");

    await job.signal("SIGTERM");
    await leader.current.prints("did not serve for 3 s (a statement has stalled");
    const [successor] = await servingFirst(others);
    expect(await leader.current.exited).not.toBe(0);
    expect(await successor.query("SELECT v FROM visits")).toEqual(["request"]);
  },
);

it("RN-11 a switchover lets the application finish, and a mistaken one leaves it running", async () => {
  const settings = { DRAIN_MS: "2500", NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync" };
  const [primary, standby] = await deploy("ha_standby", settings);
  expect(await standby.ctl("switchover", "nobody")).not.toMatch(/^exit 0/);
  expect(primary.current.err).not.toContain("application_moving");
  expect(await standby.ctl("switchover")).toMatch(/^exit 0/);
  expect(primary.current.lines).toContain("drained");
  await standby.serves();
  expect(await standby.query("SELECT v FROM visits")).toEqual(["farewell"]);
  expect(primary.current.err).not.toMatch(/application_(deposed|killed|failed)/);
});

it("RN-11 a move outlasts the timeout of an admin command", repetition(), async () => {
  const [leader, follower] = await deploy("raft", { DRAIN_MS: "25000" }, ["--stop-timeout", "1m"]);
  expect(await follower.ctl("step-down")).toMatch(/^exit 0/);
  expect([leader.current.lines.at(-1), leader.starts]).toEqual(["drained", 1]);
});

it("RN-10 a member without its guard file gives up the leadership, and is refused as a successor", async () => {
  const [former, ...others] = await deploy("raft");
  rmSync(former.at("app.db"), { recursive: true });
  expect(await former.passes("/serving")).toBe(false);
  const [leader] = await servingFirst(others);
  const isKnown = async () => (await leader.ctl("status")).includes(`(reported by ${former.id})`);
  await until("the leader reports the defect", isKnown);
  expect(await leader.ctl("transfer-leader", former.id)).toMatch(/^exit 1\n.*was deleted/s);
  expect([await leader.passes("/serving"), leader.starts]).toEqual([true, 1]);
});

it("a rollout returns to the previous release if the new one fails, and stays if it serves", async () => {
  const [leader, canary, other] = await deploy("raft");
  const rollout = () => other.ctl("rollout", canary.id, "--stable", "1s");
  for (const [release, cause] of [
    ["throws", "exited with code 1"],
    ["logging", "may not write debug.log"],
  ]) {
    await restart(canary, release);
    const { starts } = leader;
    expect(await rollout()).toMatch(
      new RegExp(`^exit 2\n.*${cause}.*serves on ${leader.id} again`, "s"),
    );
    expect([(await leader.request("/write")).ok, leader.starts]).toEqual([true, starts + 1]);
  }
  await restart(canary, "");
  expect(await rollout()).toMatch(new RegExp(`^exit 0\nthe application serves on ${canary.id}`));
  expect(await canary.query("SELECT count(*) FROM visits WHERE v = 'request'")).toEqual(["2"]);
  expect(other.starts).toBe(0);
});
