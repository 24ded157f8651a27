import { expect, it } from "vitest";
import type { Health, PeerHealth } from "../../replication/index.ts";
import type { Metrics } from "../../runtime/index.ts";
import { ReplicationGauges } from "./replication-gauges.ts";

it("a raft node publishes each member's lag in bytes only while it leads", () => {
  const shown = new Map<string | undefined, number>();
  const gauge: Metrics["gauge"] = (name) => {
    const values = name === "nornicdb_replication_lag_bytes" ? shown : new Map();
    return {
      set: (value, labels) => void values.set(labels?.peer, value),
      forget: (labels) => void values.delete(labels.peer),
    };
  };
  const gauges = new ReplicationGauges({ gauge } as Metrics);
  const report = (...peers: Partial<PeerHealth>[]) =>
    gauges.set({ health: { mode: "raft", peers } as unknown as Health, problems: [] }, []);
  report({ id: "n2", lagBytes: 0 }, { id: "n3", lagBytes: 4_096 }, { id: "n4", lagBytes: null });
  expect(Object.fromEntries(shown)).toEqual({ n2: 0, n3: 4_096 });
  report({ id: "n2" }, { id: "n3" });
  expect(shown.size).toBe(0);
});
