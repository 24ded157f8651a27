import { describe, expect, it } from "vitest";
import { problem } from "../../replication/catalogue.ts";
import {
  type ApplicationStatus,
  applicationOf,
  reportApplication,
} from "../../replication/client/application-status.ts";
import { stateProblemsOf } from "../../replication/client/state-problems.ts";
import { withProblems } from "../../replication/health/verdict.ts";
import { systemTimers } from "../../runtime/node/time.ts";
import { runChecks } from "../monitoring/health-checks.ts";
import { probe } from "./probes.ts";

const READY = { state: "ready", isLeader: true, leaderId: "n1", lagMs: 0, problems: [] };

async function failingProbes(status: ApplicationStatus | undefined, health = READY) {
  const replicator = { health: async () => withProblems(health, stateProblemsOf(replicator)) };
  if (status) reportApplication(replicator, () => status);
  const sources = {
    replicator,
    storage: { getWALPosition: () => 0 },
    timers: systemTimers,
    limits: { checkTimeoutMs: 60_000 },
  };
  const node = {
    health: replicator.health,
    checks: (names) => runChecks(names, sources),
    application: () => applicationOf(replicator),
  };
  const failing = [];
  for (const path of ["/livez", "/startupz", "/readyz", "/readyz/log", "/read-only", "/serving"])
    if ((await probe(node, path, {}, false)).status !== 200) failing.push(path);
  return failing;
}

describe("the probes of a member with an application", () => {
  it.each([
    [undefined, []],
    [{ state: "serving" }, []],
    [{ state: "idle" }, ["/serving"]],
    [{ state: "starting", cause: "it does not listen" }, ["/readyz", "/serving"]],
    [{ state: "failed", cause: "it exited with 1" }, ["/readyz", "/serving"]],
    [{ state: "not_serving", cause: "its check fails" }, ["/readyz", "/serving"]],
    [{ state: "stopping", cause: "it moves" }, ["/serving"]],
    [{ state: "blocked", cause: "it loops" }, ["/livez", "/readyz", "/read-only", "/serving"]],
  ])("with the status %j, these fail: %j", async (status, expected) => {
    expect(await failingProbes(status)).toEqual(expected);
  });

  it("a failed node fails /livez, unless its program manages it", async () => {
    const failed = withProblems(READY, [problem("node_failed", "a file was removed")]);
    expect(await failingProbes({ state: "idle" }, failed)).toContain("/livez");
    expect(await failingProbes(undefined, failed)).not.toContain("/livez");
  });
});
