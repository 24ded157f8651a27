import { describe, expect, it, onTestFinished } from "vitest";
import { reject } from "../../../pkg/state-machine/definition.ts";
import { skipEntry } from "../../../pkg/wiring/skip/skip-entry.ts";
import { ReleaseCluster, set } from "../../support/release-cluster.ts";
import { enableLags, lagging } from "./apply-lag.ts";

const BAD = set("bad");
const keysOf = ({ values }) => [...values.keys()];
const overflow = () => overflow() + 1;
const throws = (values) => values.set("partial", "").get("missing").length;
const accepts = () => {};
const rejects = () => reject("CONFLICT", "no");
const rejectsLate = (values) => values.set("late", "") && rejects();

/** `onBad` stands for something outside the sources, so only a release id tells these releases apart. */
const releaseOf = (onBad) => ({
  initial: () => ({ values: new Map() }),
  apply({ values }, { key }) {
    if (key === "bad") onBad(values);
    values.set(key, "");
  },
});

/** Starts a cluster that `a` leads, with one release on `a` and another on its followers. */
async function start(mode, ofLeader, ofFollowers, leaderId = "", lagMs = 0) {
  const cluster = new ReleaseCluster(
    mode,
    mode === "ha_standby" ? { NORNICDB_CLUSTER_HA_SYNC_FALLBACK: "async:1s" } : {},
  );
  cluster.setReleaseId("a", leaderId);
  onTestFinished(enableLags());
  await cluster.boot((name) =>
    name === "a" ? lagging(releaseOf(ofLeader), cluster, name, lagMs) : releaseOf(ofFollowers),
  );
  await cluster.settle();
  await cluster.lead("a");
  await cluster.apply(set("before"));
  return cluster;
}

/** Stops the leader as it executes the first of several bad commands. */
async function stopAtBad(mode, how, { onLeader = throws, onOthers = throws, leaderId = "" } = {}) {
  let isReached = false;
  const observed = (values) => {
    isReached = true;
    onLeader(values);
  };
  const cluster = await start(mode, observed, onOthers, leaderId);
  const node = cluster.node(cluster.names.at(-1));
  const calls = Array.from({ length: 6 }, () =>
    node.apply(BAD, { timeoutMs: 60_000 }).catch((error) => error),
  );
  await cluster.time.runUntil(() => isReached, { ticksMax: 1_000 });
  await cluster.stop("a", how);
  return { cluster, errors: () => cluster.run(Promise.all(calls)) };
}

async function undecidedIndex(cluster) {
  await cluster.time.advance(10_000);
  const { state, problems } = await cluster.health("b");
  expect([state, problems[0].code]).toEqual(["unavailable", "command_undecided"]);
  return Number(/entry (\d+)/.exec(problems[0].message)[1]);
}

async function expectServing(cluster, keys) {
  await cluster.settle();
  await cluster.apply(set("after"));
  for (const node of cluster.names.flatMap((name) => cluster.node(name) ?? []))
    expect(await cluster.run(node.read(keysOf, { level: "LEADER" }))).toEqual([
      "before",
      ...keys,
      "after",
    ]);
  expect(cluster.events("error")).not.toContain("node_failed");
}

describe.each(["raft", "ha_standby"])("in %s", (mode) => {
  it.each([
    ["is killed, with equal code", "kill", ""],
    ["stops cleanly, with another release", "close", "other"],
  ])("SM-24 the calls fail and the cluster serves if the leader %s", async (_, how, leaderId) => {
    const { cluster, errors } = await stopAtBad(mode, how, { leaderId });
    for (const error of await errors())
      expect(error).toMatchObject({ code: "INVALID", exception: { name: "TypeError" } });
    await expectServing(cluster, []);
    expect(cluster.lines.map(({ event }) => event)).not.toContain("switchover_failed");
  });

  it.each([
    ["throws", "reject after a change", throws, rejectsLate, "INVALID", []],
    ["throws", "accept", throws, accepts, "INVALID", []],
    ["rejects after a change", "throw", rejectsLate, throws, "CONFLICT", ["late"]],
    ["accepts", "throw", accepts, throws, undefined, ["bad"]],
  ])(
    "SM-26 a leader that %s overrules followers that %s",
    async (_a, _b, ofLeader, ofFollowers, code, keys) => {
      const cluster = await start(mode, ofLeader, ofFollowers, "other", 150);
      expect((await cluster.apply(BAD).catch((error) => error)).code).toBe(code);
      await expectServing(cluster, keys);
      expect((await cluster.health("b")).setAside.items).toBe(0);
      expect(cluster.events("warn").includes("command_undone")).toBe(ofLeader === throws);
    },
  );

  it("SM-31 survivors with another release wait, and one command resolves all entries", async () => {
    const { cluster, errors } = await stopAtBad(mode, "kill", { leaderId: "other" });
    const index = await undecidedIndex(cluster);
    const skip = (force) =>
      cluster.run(
        skipEntry(cluster.system("b"), cluster.host("b").config, index, { force, waitMs: 0 }),
      );
    await expect(skip(false)).rejects.toThrow("may have applied");
    await skip(true);
    for (const { code } of await errors()) expect(code).toBe("INVALID");
    await expectServing(cluster, []);
  });
});

it("SM-24 a standalone node that is killed at such commands starts again", async () => {
  const { cluster } = await stopAtBad("standalone", "kill");
  await cluster.start("a", releaseOf(throws));
  await expectServing(cluster, []);
});

it("SM-31 a stack overflow proves nothing about the lost leader", async () => {
  const { cluster } = await stopAtBad("raft", "kill", { onLeader: accepts, onOthers: overflow });
  await undecidedIndex(cluster);
  await cluster.start("a", releaseOf(accepts));
  await cluster.time.advance(3_000);
  await expectServing(cluster, ["bad"]);
});

it("SM-31 a replay aborts no recorded command, even if the identity is unchanged", async () => {
  const cluster = await start("standalone", accepts);
  await cluster.apply(BAD);
  await expect(cluster.deploy(["a"], releaseOf(throws), "kill")).rejects.toThrow(
    "threw at entry 2",
  );
  await cluster.deploy(["a"], releaseOf(accepts), "kill");
  expect(await cluster.read(keysOf)).toEqual([["before", "bad"]]);
});

it("SM-31 a returning leader reports a command that a change outside the sources has dropped", async () => {
  const cluster = await start("raft", accepts, throws);
  const { index } = await cluster.run(cluster.node("a").apply(BAD, { requestId: "order-7" }));
  await cluster.stop("a");
  await cluster.settle();
  await cluster.start("a", releaseOf(accepts));
  await expectServing(cluster, []);
  const reports = cluster.lines.filter(({ event }) => event === "acknowledged_command_aborted");
  expect(reports).toMatchObject([{ name: "a", index, requestId: "order-7" }]);
});
