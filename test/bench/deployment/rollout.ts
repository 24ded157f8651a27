import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Topology } from "../../../cmd/testing/launcher/index.ts";
import { benchCluster, type LocalCluster, NORNICD } from "../support/processes.ts";
import type { Commands } from "./application.ts";
import {
  type Content,
  countLost,
  countOverlaps,
  countReordered,
  type History,
  longestPauseMs,
  nowMs,
} from "./history.ts";

const APPLICATION = fileURLToPath(new URL("./application.ts", import.meta.url));
/** The time from one node's readiness to the next node's stop. */
const SETTLE_MS = 1_000;
const CONVERGENCE_MS_MAX = 60_000;
export const WITNESS = "w";

export interface Plan {
  readonly kind: string;
  readonly topology: Topology;
  /** Node ids by region, which is "" in the other modes. */
  readonly groups: Readonly<Record<string, readonly string[]>>;
}

/** Accumulates over the rollouts of one case. */
export class Outcome {
  readonly pausesMs = new Map<string, number[]>();
  readonly failures: string[] = [];
  readonly violations = { lost: 0, repeated: 0, stale: 0, reordered: 0, overlapping: 0 };
  writes = 0;
  rounds = 0;
}

interface Restart {
  readonly group: string;
  readonly role: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Starts the nodes from the build of `nornicd`, and restarts each `rounds` times from this one. */
export async function rollOut(
  plan: Plan,
  nornicd: string,
  rounds: number,
  outcome: Outcome,
): Promise<void> {
  const ids = Object.values(plan.groups).flat();
  const settings =
    plan.topology.mode === "ha_standby" ? { NORNICDB_CLUSTER_HA_SYNC_MODE: "semi_sync" } : {};
  const cluster = await benchCluster(
    mkdtempSync(join(tmpdir(), "nornic-bench-")),
    ids,
    plan.topology,
    settings,
  );
  const rollout = new Rollout(plan, cluster);
  try {
    await Promise.all(ids.map((id) => rollout.start(id, nornicd)));
    await sleep(SETTLE_MS);
    for (let round = 0; round < rounds; round += 1) {
      outcome.rounds += 1;
      // In a fixed order, each node of a pair would have just become primary when its turn comes.
      const isReversed = outcome.rounds % 2 === 0;
      for (const [group, members] of Object.entries(plan.groups)) {
        if (group !== "") await rollout.moveLoadTo(members);
        for (const id of isReversed ? members.toReversed() : members)
          await rollout.restart(id, group);
      }
    }
    await rollout.check(outcome);
  } finally {
    await cluster.destroy();
  }
}

class Rollout {
  readonly #plan: Plan;
  readonly #cluster: LocalCluster;
  readonly #histories: History[] = [];
  readonly #restarts: Restart[] = [];

  constructor(plan: Plan, cluster: LocalCluster) {
    this.#plan = plan;
    this.#cluster = cluster;
  }

  async start(id: string, nornicd: string): Promise<void> {
    // The launcher passes settings of nornicd, about which the library would warn at each start.
    // A primary also warns at each stop of its standby.
    const environment = {
      NODE_OPTIONS: "--disable-warning=configuration_doubtful --disable-warning=degraded",
    };
    const application = {
      program: APPLICATION,
      args: [this.#plan.kind, nornicd],
      environment,
      ipc: true,
    };
    await this.#cluster.launch(id, id === WITNESS ? { program: nornicd } : application);
  }

  /** The full load on two regions saturates two cores, and the pauses would measure only that. */
  async moveLoadTo(members: readonly string[]): Promise<void> {
    for (const id of this.#cluster.ids())
      await this.#call(id, members.includes(id) ? "foreground" : "background");
  }

  async restart(id: string, group: string): Promise<void> {
    const role = id === WITNESS ? "witness" : await this.#call(id, "role");
    const fromMs = nowMs();
    if (id !== WITNESS) this.#histories.push(await this.#call(id, "close"));
    await this.#cluster.stop(id, "SIGTERM");
    await this.start(id, NORNICD.program);
    await sleep(SETTLE_MS);
    this.#restarts.push({ group, role, fromMs, toMs: nowMs() });
  }

  /** Ends the load, and compares every replica with what the applications recorded. */
  async check(outcome: Outcome): Promise<void> {
    const { violations, pausesMs } = outcome;
    const all = this.#histories;
    const replicas = (ids: readonly string[]) => ids.filter((id) => id !== WITNESS);
    const stopping = replicas(this.#cluster.ids()).map((id) => this.#call(id, "stopRequests"));
    all.push(...(await Promise.all(stopping)));
    for (const { writes, failures, staleReads } of all) {
      outcome.writes += writes.length;
      outcome.failures.push(...failures);
      violations.stale += staleReads.length;
    }
    for (const [group, ids] of Object.entries(this.#plan.groups)) {
      const own = all.filter((history) => history.group === group);
      const contents = await Promise.all(replicas(ids).map((id) => this.#contentOf(id)));
      const worst = (count: (content: Content) => number) => Math.max(...contents.map(count));
      violations.lost += worst((content) => countLost(all, content));
      violations.repeated += worst(({ keys, applied }) => Math.abs(applied - keys.length));
      violations.reordered += worst((content) => countReordered(own, content));
      violations.overlapping += countOverlaps(own);
      for (const { role, fromMs, toMs } of this.#restarts.filter((one) => one.group === group))
        pausesMs.set(role, [...(pausesMs.get(role) ?? []), longestPauseMs(own, fromMs, toMs)]);
    }
  }

  /** Waits for the writes of other regions, which arrive asynchronously. */
  async #contentOf(id: string): Promise<Content> {
    const deadlineMs =
      nowMs() + (this.#plan.topology.mode === "multi_region" ? CONVERGENCE_MS_MAX : 0);
    for (;;) {
      const content = await this.#call(id, "content");
      if (nowMs() >= deadlineMs || countLost(this.#histories, content) === 0) return content;
      await sleep(SETTLE_MS);
    }
  }

  async #call<Name extends keyof Commands>(
    id: string,
    name: Name,
  ): Promise<Awaited<ReturnType<Commands[Name]>>> {
    const { process: child, exited } = this.#cluster.node(id);
    child.send(name);
    const response = await Promise.race([once(child, "message"), exited]);
    if (!Array.isArray(response)) throw new Error(`${id} exited during "${name}"`);
    return response[0];
  }
}
