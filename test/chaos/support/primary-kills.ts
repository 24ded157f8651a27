import { setTimeout as sleep } from "node:timers/promises";
import { Acknowledgements } from "./acknowledgements.ts";
import type { AcknowledgedWrite, Clients } from "./clients.ts";
import type { ChaosPair, SyncMode } from "./ha-pair.ts";
import { spread } from "./leader-kills.ts";
import type { RaftNode } from "./raft-cluster.ts";
import { salvagedOn } from "./salvaged.ts";

const SETTLE_MS = 300;

export interface PrimaryLosses {
  /** From the kill until the standby reports that it is primary, in milliseconds. */
  readonly promotionsMs: number[];
  /** From the kill to the first acknowledged write of a later epoch. */
  readonly gapsMs: number[];
  /** From the restart of the old primary until it is in sync again. */
  readonly rejoinsMs: number[];
  /**
   * The age of the oldest lost acknowledged write at the time of the kill, or 0 if none was lost.
   */
  readonly rposMs: number[];
  lost: number;
  operations: number;
  readonly problems: string[];
}

/**
 * In each round, kills the primary right after an acknowledgement and restarts it once the standby
 * is promoted. The old primary must rejoin without intervention.
 */
export async function losePrimaries(options: {
  readonly pair: ChaosPair;
  readonly clients: Clients;
  readonly rounds: number;
  readonly syncMode: SyncMode;
  /** Suspends the standby for `ms` before each kill, while writes are padded by `padBytes`. */
  readonly frozen?: { readonly ms: number; readonly padBytes: number };
}): Promise<PrimaryLosses> {
  const { pair, clients, rounds } = options;
  const acknowledgements = new Acknowledgements();
  clients.onWrite = (write) => acknowledgements.add(write);
  const losses: PrimaryLosses = {
    promotionsMs: [],
    gapsMs: [],
    rejoinsMs: [],
    rposMs: [],
    lost: 0,
    operations: 0,
    problems: [],
  };
  for (let round = 1; round <= rounds; round += 1) {
    const old = await pair.leader();
    const successor = pair.other(old);
    const term = await pair.term();
    await sleep(SETTLE_MS);
    if (options.frozen !== undefined) {
      const { padBytes } = clients;
      successor.pause();
      clients.padBytes = options.frozen.padBytes;
      await sleep(options.frozen.ms);
      clients.padBytes = padBytes;
    }
    const { startMs, check } = await killAtAck(clients, old);
    successor.resume();
    const next = clients.ackAfterTerm(term);
    await pair.leader([successor]);
    losses.promotionsMs.push(performance.now() - startMs);
    await old.start();
    losses.gapsMs.push((await next).atMs - startMs);
    losses.rejoinsMs.push(await pair.streams(old));

    const epoch = await pair.term();
    const lost = acknowledgements.lostTo(epoch, firstEntryOf(successor, epoch));
    losses.rposMs.push(Math.max(0, ...lost.map(({ atMs }) => startMs - atMs)));
    losses.lost += lost.length;
    clients.forget(lost.map(({ requestId }) => requestId));
    for (const id of notSalvaged(old, lost)) {
      losses.problems.push(`${round}: ${id} was acknowledged, is lost and is in no salvage file`);
    }
    acknowledgements.settle(epoch);
    // After an asynchronous failover reads may be stale, so only the history up to the kill is
    // checked.
    const report = options.syncMode === "async" ? check() : await clients.nextEpoch();
    losses.operations += report.operations;
    if (report.verdict !== "linearizable") losses.problems.push(`${round}: ${report.text}`);
  }
  losses.problems.push(...acknowledgements.problems());
  return losses;
}

/** @returns the time of the kill, and a function that checks the history up to it */
export function killAtAck(clients: Clients, ...nodes: readonly RaftNode[]) {
  return new Promise<{ startMs: number; check: ReturnType<Clients["cutEpoch"]> }>(
    (resolve, reject) => {
      clients.onAck = () => {
        clients.onAck = undefined;
        const startMs = performance.now();
        const ended = nodes.map((node) => node.kill());
        const check = clients.cutEpoch();
        Promise.all(ended).then(() => resolve({ startMs, check }), reject);
      };
    },
  );
}

/** The index of the first entry of an epoch, parsed from its primary's server log. */
export function firstEntryOf(primary: RaftNode, epoch: number): number {
  const line = new RegExp(`^.*"event":"primary_ready".*"term":${epoch}\\b.*$`, "m");
  const match = /"reason":"from entry (\d+) on/.exec(line.exec(primary.log())?.[0] ?? "");
  if (match === null) throw new Error(`${primary.id} did not log the start of epoch ${epoch}`);
  return Number(match[1]);
}

/** The request ids of those writes that are in none of the node's salvage files. */
export function notSalvaged(
  node: RaftNode,
  writes: readonly AcknowledgedWrite[],
): readonly string[] {
  if (writes.length === 0) return [];
  // Reads the files directly, because the HTTP route returns only the first 1,000 entries of each.
  const kept = salvagedOn([node]);
  return writes.map(({ requestId }) => requestId).filter((id) => !kept.has(id));
}

export async function salvagedRequestIds(node: RaftNode): Promise<ReadonlySet<string>> {
  const { files } = (await node.get("/admin/salvage")) as { files: readonly { id: string }[] };
  const kept = new Set<string>();
  for (const { id } of files) {
    const shown = (await node.get(`/admin/salvage/${encodeURIComponent(id)}`)) as {
      entries: readonly { request_id: string }[];
    };
    for (const { request_id } of shown.entries) kept.add(request_id);
  }
  return kept;
}

export function lossesText(losses: PrimaryLosses): string {
  return (
    `promoted after ${spread(losses.promotionsMs)}; next write after ${spread(losses.gapsMs)}; ` +
    `rejoined within ${spread(losses.rejoinsMs)}; ${losses.lost} acknowledged writes lost, ` +
    `the oldest ${spread(losses.rposMs)} before the kill; ${losses.operations} checked operations`
  );
}

const PROMOTE_MS_MAX = 30_000;

/** Retries the promotion until the failed primary's lease has expired. */
export async function promoted(node: RaftNode, flags: Readonly<Record<string, boolean>>) {
  const untilMs = performance.now() + PROMOTE_MS_MAX;
  for (;;) {
    const response = await node.post("/admin/promote", flags);
    if (response.status === 200) return;
    if (performance.now() > untilMs) throw new Error(`not promoted: ${JSON.stringify(response)}`);
    await sleep(SETTLE_MS);
  }
}
