import { describe, expect, it } from "vitest";
import { name, TestCluster } from "../../../../../test/support/cores/ha-standby.ts";

const LONG = 200;

function write(cluster, count) {
  for (let ticket = 1; ticket <= count; ticket += 1) {
    cluster.propose("a", ticket);
    cluster.deliver();
  }
  expect(cluster.responses("a")).toHaveLength(count);
}

const promotionOf = (cluster, id) =>
  cluster.effectsOf(id, "note").findLast(({ event }) => event === "became_primary")?.reason;

describe("a primary on an older disk image", () => {
  function rollBack(options, writes, rules = {}) {
    const cluster = new TestCluster(["a", "b"], options, rules).bootstrap();
    const image = { ...cluster.node("a") };
    write(cluster, writes);
    cluster.crash("a");
    cluster.restart(cluster.crash("b"));
    cluster.restart(image);
    cluster.tick(LONG);
    return cluster;
  }
  const writesOn = (cluster, id) =>
    cluster.node(id).entries.filter(({ kind }) => kind === "command").length;

  it.each([
    ["sync", 20],
    ["sync", 1],
    ["semi_sync", 20],
    ["async", 20],
  ])("HA-41 follows its intact standby: %s, %i writes", (syncMode, writes) => {
    const cluster = rollBack({ syncMode }, writes);
    expect(cluster.view("b").isLeader).toBe(true);
    expect([writesOn(cluster, "a"), writesOn(cluster, "b")]).toEqual([writes, writes]);
    expect(cluster.effectsOf("b", "salvage")).toEqual([]);
  });

  it("HA-41 would rewind the standby without the comparison", () => {
    const cluster = rollBack({ syncMode: "sync" }, 20, { mustCompareLogs: () => false });
    expect(writesOn(cluster, "b")).toBe(0);
  });

  it("HA-41 names the standby to promote if failover is manual", () => {
    const cluster = rollBack({ autoFailover: false }, 20);
    expect(cluster.view("a").role).not.toBe("primary");
    expect(cluster.view("a").reason).toContain("b has newer writes than this node; promote b");
  });

  it("HI-10 gives up an epoch that it began without the standby", () => {
    const cluster = new TestCluster(["a", "b"]).bootstrap();
    const image = { ...cluster.node("a") };
    write(cluster, 20);
    const standby = cluster.crash("b");
    cluster.crash("a");
    cluster.restart(image);
    cluster.until(() => cluster.view("a").isLeader, "a resumes alone");
    cluster.input("a", { kind: "superseded", peer: name("b") });
    cluster.restart(standby);
    cluster.until(() => cluster.stage("a") === "streaming", "a follows b");
    expect(writesOn(cluster, "b")).toBe(20);
    expect(promotionOf(cluster, "b")).toContain("writes that only a had may be missing");
  });
});

describe.each(["empty", "older"])("the only in-sync node returns with an %s disk", (disk) => {
  function loseWrites(rules = {}) {
    const cluster = new TestCluster(["a", "b"], {}, rules).bootstrap();
    const image = { ...cluster.node("a") };
    write(cluster, 3);
    const standby = cluster.crash("b");
    cluster.until(() => cluster.arbiter.record().inSync.length === 1, "b is out of sync");
    write(cluster, 20);
    const original = cluster.crash("a");
    cluster.restart(standby);
    if (disk === "empty") cluster.boot("a", {}, { disk: "new" });
    else cluster.restart(image);
    cluster.tick(LONG);
    return { cluster, original };
  }

  it("HA-42 the standby reports the loss and waits for a forced promotion", () => {
    const { cluster } = loseWrites();
    expect([cluster.view("a").role, cluster.view("b").role]).not.toContain("primary");
    expect(cluster.view("b").reason).toMatch(/writes may be missing.*promote --force/);
    cluster.input("b", { kind: "promote", ticket: 7, force: true, othersStopped: false });
    cluster.until(() => cluster.view("b").isLeader, "b is promoted");
    expect(promotionOf(cluster, "b")).toContain("may be missing");
    expect(cluster.node("b").entries.map(({ kind }) => kind)).toContain("marker");
  });

  it("HA-42 the pair continues when the original disk is back", () => {
    const { cluster, original } = loseWrites();
    cluster.crash("a");
    cluster.restart(original);
    cluster.until(() => cluster.stage("b") === "streaming", "b follows a");
    expect(cluster.node("b").entries.filter(({ kind }) => kind === "command")).toHaveLength(23);
    expect(cluster.view("b").reason).toBeNull();
  });

  it("HA-42 the standby would be promoted without the check", () => {
    expect(loseWrites({ isIntact: () => true }).cluster.view("b").isLeader).toBe(true);
  });
});
