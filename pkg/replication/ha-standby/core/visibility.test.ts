import { describe, expect, it } from "vitest";
import { TestCluster } from "../../../../test/support/cores/ha-standby.ts";

const READ = 50;

describe("read visibility", () => {
  it.each([
    ["semi_sync", "received"],
    ["sync", "persisted"],
  ] as const)(
    "HA-7 HA-8 %s: a write that no standby has %s is neither applied nor visible on the primary (FC-103)",
    (syncMode, _what) => {
      const cluster = new TestCluster(["a", "b"], { syncMode }).bootstrap();
      const { applied } = cluster.state("a");
      cluster.dropKind = "wal_batch";
      cluster.propose("a", 1);
      cluster.input("a", { kind: "read", ticket: READ });
      cluster.tick();
      expect(cluster.state("a").durable).toBeGreaterThan(applied);
      expect(cluster.state("a").applied).toBe(applied);
      expect(cluster.effectsOf("a", "read_ready")).toEqual([
        { kind: "read_ready", ticket: READ, index: applied },
      ]);
      expect(cluster.responses("a")).not.toContain("answer 1");

      cluster.dropKind = null;
      cluster.until(() => cluster.responses("a").includes("answer 1"), "b has it");
      expect(cluster.state("a").applied).toBe(cluster.state("a").log.last);
    },
  );

  it("HA-14 a standby does not apply uncommitted entries (FC-103)", () => {
    const cluster = new TestCluster(["a", "b", "c"], { syncMode: "sync" }).bootstrap();
    const { applied } = cluster.state("b");
    cluster.cut.add("a>c");
    cluster.propose("a", 1);
    cluster.tick(2);
    expect(cluster.state("b").durable).toBeGreaterThan(applied);
    expect(cluster.state("b").applied).toBe(applied);
    cluster.cut.clear();
    cluster.until(() => cluster.state("b").applied > applied, "c has it, too");
  });
});
