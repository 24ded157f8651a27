import { expect, it } from "vitest";
import { requires } from "../harness/prerequisites.ts";
import { KINDS, LiveChanges } from "../harness/runbooks/live-changes.ts";

const ROUNDS = Number(process.env.CHAOS_ROUNDS ?? 3);
/** Clients per group of replicas. */
const CLIENTS = Number(process.env.CHAOS_CLIENTS ?? 8);

it.each(KINDS)(
  `$name: ${ROUNDS} x rotation of secrets, CAs, certificates and tokens under ${CLIENTS} clients: no write fails or waits as long as a failover takes`,
  requires("curl", "openssl"),
  async (kind) => {
    await using changes = new LiveChanges(kind);
    await changes.open(CLIENTS);
    changes.longestMs();
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const [, step] of changes.steps) await changes.follow(step);
    }
    const changedMs = changes.longestMs();
    const failures = changes.writers.flatMap((writer) => [...writer.failures]);
    const writes = changes.writers.reduce((sum, { acknowledged }) => sum + acknowledged, 0);
    await changes.expectOldRefused();
    changes.longestMs();
    await changes.failOver();
    const failoverMs = changes.longestMs();
    console.log(`${kind.name}: ${writes} writes, longest wait ${changedMs} ms`);
    console.log(`${kind.name}: longest wait for a failover ${failoverMs} ms`);
    expect(failures).toEqual([]);
    expect(changedMs).toBeLessThan(failoverMs);
  },
);
