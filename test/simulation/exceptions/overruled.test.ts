import { describe, expect, it, onTestFinished, vi } from "vitest";
import { DefinedStateMachine } from "../../../pkg/state-machine/defined-state-machine.ts";
import { ReleaseCluster, set } from "../../support/release-cluster.ts";
import { enableLags, lagging } from "./apply-lag.ts";

const sizeOf = ({ values }) => values.size;
const releaseOf = (isFaulty: boolean) => ({
  initial: () => ({ values: new Map() }),
  apply({ values }, { key }) {
    if (isFaulty && key.startsWith("bad")) throw new TypeError("a bug");
    return values.set(key, "").size;
  },
});
const [FAULTY, CORRECTED] = [releaseOf(true), releaseOf(false)];

/** `a` has the correction, and leads. The last node has not been deployed yet. */
async function start(mode, { hasIds = true } = {}) {
  const cluster = new ReleaseCluster(mode, { NORNICDB_CLUSTER_VERIFY_INTERVAL: "2s" });
  const old = cluster.names.at(-1);
  if (hasIds) cluster.setReleaseId(old, "faulty");
  await cluster.boot((name) => (name === old ? FAULTY : CORRECTED));
  await cluster.settle();
  await cluster.lead("a");
  await cluster.apply(set("before"));
  let sent = 1;
  const node = () => cluster.node(old);
  return {
    cluster,
    old,
    copies: () => cluster.lines.filter(({ event }) => event === "snapshot_received").length,
    expectCurrent: async () => {
      expect(await cluster.health(old)).toMatchObject({ healthy: true });
      expect(await cluster.run(node().read(sizeOf, { level: "LEADER" }))).toBe(sent);
    },
    /** Sends commands through the old release, whose callers must get the leader's results. */
    send: async (count: number, prefix = "bad") => {
      for (let left = count; left > 0; left -= 1) {
        const { result } = await cluster.run(node().apply(set(`${prefix}${++sent}`)));
        expect(result).toBe(sent);
        await cluster.time.advance(250);
      }
    },
  };
}

async function expectNoAlarm(cluster: ReleaseCluster): Promise<void> {
  const running = cluster.names.filter((name) => cluster.node(name));
  const reports = [];
  for (const name of running) reports.push((await cluster.health(name)).problems);
  expect(JSON.stringify([cluster.lines, reports])).not.toMatch(
    /diverge|corrupt|damaged|determin|differs/i,
  );
}

it("VF-24 an overruled member copies the leader's state while the third member is down", async () => {
  const { cluster, send, copies, expectCurrent } = await start("raft");
  await cluster.stop("b", "close");
  await send(1);
  await expectNoAlarm(cluster);
  await cluster.time.advance(500);
  await expectCurrent();
  await cluster.time.advance(5_000);
  expect(copies()).toBe(1);
  await expectNoAlarm(cluster);
});

it("SM-25 a member that catches up computes no checksums at the aborts", async () => {
  const cluster = await ReleaseCluster.of("raft", FAULTY);
  const [behind] = cluster.followers();
  await cluster.stop(behind, "close");
  for (let left = 5; left > 0; left -= 1)
    await expect(cluster.apply(set("bad"))).rejects.toMatchObject({ code: "INVALID" });
  const digest = vi.spyOn(DefinedStateMachine.prototype, "digest");
  onTestFinished(() => digest.mockRestore());
  await cluster.start(behind, FAULTY);
  await cluster.settle();
  const { lastIndex } = await cluster.health(cluster.leader());
  expect(await cluster.health(behind)).toMatchObject({ appliedIndex: lastIndex });
  expect(digest).not.toHaveBeenCalled();
  await cluster.verify();
  expect(digest).toHaveBeenCalled();
});

describe("VF-24 a follower has executed a command that the leader then aborts", () => {
  /** `a` has the bug, and applies late, so that `c` passes the command before the abort exists. */
  async function startAborting() {
    const cluster = new ReleaseCluster("raft");
    onTestFinished(enableLags());
    cluster.setReleaseId("c", "corrected");
    await cluster.boot((name) => (name === "c" ? CORRECTED : lagging(FAULTY, cluster, name, 300)));
    await cluster.settle();
    await cluster.lead("a");
    await cluster.apply(set("before"));
    await cluster.time.advance(1_000);
    return {
      cluster,
      call: cluster
        .node("a")
        .apply(set("bad"))
        .catch(({ code }) => code),
    };
  }

  it("a comparison between the two reports no difference", async () => {
    const { cluster, call } = await startAborting();
    await cluster.time.advance(20);
    expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "unknown" }] });
    expect(await cluster.run(call)).toBe("INVALID");
    expect(await cluster.verify()).toMatchObject({ rounds: [{ result: "equal" }] });
    await expectNoAlarm(cluster);
  });

  it("if its snapshot holds the command, it copies the leader's", async () => {
    const { cluster, call } = await startAborting();
    await cluster.time.advance(150);
    await cluster.stop("c", "close");
    expect(await cluster.run(call)).toBe("INVALID");
    await cluster.stop("b", "close");
    await cluster.start("c", CORRECTED);
    await cluster.settle();
    await cluster.time.advance(5_000);
    expect(cluster.events("warn")).toContain("state_overruled");
    expect(await cluster.run(cluster.node("c").read(sizeOf, { level: "LEADER" }))).toBe(1);
    await expectNoAlarm(cluster);
  });
});

describe.each(["raft", "ha_standby"])("in %s, while the command keeps arriving", (mode) => {
  it.each([true, false])("SM-33 one copy is made (release ids: %s)", async (hasIds) => {
    const { cluster, old, send, copies, expectCurrent } = await start(mode, { hasIds });
    await send(60);
    expect(copies()).toBe(1);
    expect((await cluster.health(old)).reason).toMatch(/continue the deployment/);
    const read = cluster.run(cluster.node(old).read(sizeOf, { level: "ONE" }));
    await expect(read).rejects.toMatchObject({ code: "LAGGING" });
    expect(await cluster.verify()).toMatchObject({ result: "unknown" });
    await expectNoAlarm(cluster);

    await cluster.deploy([old], CORRECTED, "close");
    await send(4);
    await expectCurrent();
    expect(copies()).toBe(1);
    expect(await cluster.verify()).toMatchObject({ result: "equal" });
  });

  it("SM-33 the member copies again when the commands end, or on request", async () => {
    const { cluster, old, send, copies, expectCurrent } = await start(mode);
    await send(8);
    await cluster.time.advance(11_000);
    await expectCurrent();
    await send(1);
    await send(8, "good");
    expect(copies()).toBe(2);
    await cluster.run(cluster.node("a").replicator.order("reseed", { node_id: old }));
    await expectCurrent();
    await expectNoAlarm(cluster);
  });

  it("SM-33 the member copies again when the leader is rolled back", async () => {
    const { cluster, old, send, expectCurrent } = await start(mode);
    await send(8);
    for (const name of cluster.names.filter((one) => one !== old)) {
      cluster.setReleaseId(name, "faulty");
      await cluster.deploy([name], FAULTY, "close");
    }
    await send(12, "good");
    await expectCurrent();
    await expectNoAlarm(cluster);
  });
});
