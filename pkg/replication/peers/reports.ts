import type { JsonValue } from "../../base/index.ts";
import {
  FILE_PROBLEMS_TOPIC,
  type NodeDiagnostics,
  toClusterDiagnostics,
} from "../driver/diagnostics.ts";
import { ReplicationError } from "../errors.ts";
import type { FailoverLog } from "../failover-log.ts";
import type { Rehearsals } from "../health/rehearsals.ts";
import { withProblems } from "../health/verdict.ts";
import type { Handler, ModeHost } from "../mode/mode.ts";
import type { HealthProblem } from "../problem.ts";
import type { Verification } from "../verification/index.ts";
import type { AdminRouter } from "./admin-router.ts";
import type { PeerDeps, PeerTiming } from "./peer-deps.ts";

interface ReportsDeps extends Pick<PeerDeps, "nodeId" | "clock" | "timers"> {
  readonly timing: PeerTiming;
  readonly host: ModeHost<{ readonly lead: unknown }, never>;
  readonly admin: AdminRouter;
  readonly failovers: FailoverLog;
  readonly verification: Verification;
  readonly rehearsals: Rehearsals;
}

/** How long diagnostics wait for the results of a new rehearsal. */
const REHEARSAL_WAIT_MS = 500;

/** The handlers by which a member describes itself, and collects the others' descriptions. */
export function reportHandlers(deps: ReportsDeps) {
  const { nodeId, host, admin, failovers, timers, timing } = deps;
  /** The problems of this node's secret and configuration files, as its client last gave them. */
  let fileProblems: readonly HealthProblem[] = [];
  /** The addresses at which this node serves clients, as its application last gave them. */
  let frontEnds: JsonValue = {};

  const refreshFileProblems = async (): Promise<void> => {
    const request = { topic: FILE_PROBLEMS_TOPIC, body: "{}" };
    // The client does not serve the topic before it has started.
    const response = await host.serveMember(request).catch(() => undefined);
    if (typeof response === "string") fileProblems = JSON.parse(response);
  };
  const refresh = () =>
    new Promise<void>((resolve, reject) => {
      const cancel = timers.after(Math.min(REHEARSAL_WAIT_MS, timing.callTimeoutMs / 4), resolve);
      Promise.all([deps.rehearsals.refresh(), refreshFileProblems()])
        .then(() => resolve(), reject)
        .finally(cancel);
    });
  const diagnostics = (): NodeDiagnostics => ({
    at: deps.clock.wallMs(),
    health: withProblems(host.health(), fileProblems),
    failovers: failovers.list(),
    pace: host.latencyHistory(),
    ...(deps.verification.lastRound && { verification: deps.verification.lastRound }),
  });

  return {
    describe: ({ wait }) => {
      if (wait !== true || host.state().lead !== null) return host.health() as never;
      const hint = "health().peers lists the members that this node knows";
      return new ReplicationError("NO_LEADER", "no leader is known", { retryAfterMs: 1_000, hint });
    },
    failovers: () => failovers.list() as never,
    "record move": ({ cause }) => {
      const epoch = host.health().term;
      failovers.record({ event: "moved_leadership", epoch, cause: String(cause) });
      return null;
    },
    "log history": () => host.logHistory(),
    account: () => refresh().then(() => diagnostics() as never),
    accounts: async () => {
      const others = admin.atOthers({ action: "account", args: {} });
      await Promise.all([others, refresh()]);
      return toClusterDiagnostics(nodeId, diagnostics(), await others);
    },
    // Omits a member that is unreachable or too old to know the request.
    "front ends": async (own, isFromClient) => {
      if (!isFromClient) return frontEnds;
      frontEnds = own;
      const responses = await admin.atOthers({ action: "front ends", args: {} });
      const others = responses.flatMap(({ node, response }) =>
        response instanceof ReplicationError ? [] : [[node, response]],
      );
      return Object.fromEntries([[nodeId, own], ...others]);
    },
  } satisfies Record<string, Handler>;
}
