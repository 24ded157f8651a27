import { expect, it } from "vitest";
import { startPair } from "./deployments.js";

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
