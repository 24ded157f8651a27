import { expect, it } from "vitest";
import { create, startPair } from "./deployments.ts";

it.each([1, 8, 15, 60])(
  "HA-25 the standby takes over as soon as the lease is released, which takes %i ms",
  async (delayMs) => {
    const nodes = await startPair();
    nodes.network.setAll({ delayMsMin: 2, delayMsMax: 2 });
    nodes.network.setLink("a", "w", { delayMsMin: delayMs, delayMsMax: delayMs });
    const startMs = nodes.time.monotonicMs();
    const stopped = nodes.node("a").replicator.shutdown();
    await nodes.until("b is primary", () => nodes.node("b").replicator.isLeader());
    expect(nodes.time.monotonicMs() - startMs).toBeLessThan(delayMs + 30);
    await nodes.run(stopped);
  },
);

it.each([0, 2, 4, 6, 8])(
  "HA-25 a stopping primary does not become the standby of its successor, %i ms into a tick",
  async (offsetMs) => {
    const nodes = await startPair();
    nodes.network.setAll({ delayMsMin: 0, delayMsMax: 0 });
    await nodes.time.advance(offsetMs);
    // With a write in flight, the node stops only at the tick after its handover.
    const inFlight = create(nodes, "a", "last");
    await nodes.run(Promise.all([inFlight, nodes.node("a").replicator.shutdown()]));
    await nodes.until("b is primary", () => nodes.node("b").replicator.isLeader());
    await nodes.time.advance(20);
    const startMs = nodes.time.monotonicMs();
    expect(await nodes.run(create(nodes, "b", "k"))).toBe("ok");
    expect(nodes.time.monotonicMs() - startMs).toBeLessThan(30);
  },
);
