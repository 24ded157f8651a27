import { sh } from "../../../../pkg/base/shell.ts";
import type { Client, Json } from "../../client.ts";
import { list, object, unexpected } from "../../response-fields.ts";

/** A role change or other lifecycle event from the event log that each node keeps on disk. */
export interface HistoryEvent {
  readonly node: string;
  readonly at: number;
  readonly event: string;
  readonly epoch: number;
  readonly cause: string;
  readonly entries?: number;
  readonly salvage?: string;
}

/** One minute of a node's latency statistics for client writes and fsyncs. */
export interface LatencyMinute {
  readonly node: string;
  readonly at: number;
  readonly writes: number;
  readonly writeMs: number;
  readonly writeMsMax: number;
  readonly syncs: number;
  readonly syncMs: number;
  readonly syncMsMax: number;
}

export interface MemberDiagnostics {
  readonly id: string;
  /** Why the member did not respond. */
  readonly silent?: string;
  readonly health: Json;
  readonly http?: string;
}

/** The merged diagnostics of all members. */
export interface ClusterDiagnostics {
  readonly nowMs: number;
  readonly mode: string;
  readonly members: readonly MemberDiagnostics[];
  /** Events of all members, oldest first. */
  readonly events: readonly HistoryEvent[];
  readonly minutes: readonly LatencyMinute[];
}

/** Queries one node, which collects the diagnostics of the others. */
export async function fetchDiagnostics(client: Client, nowMs: number): Promise<ClusterDiagnostics> {
  const response = await client.json("/admin/accounts");
  const members = Object.entries(response).map(([id, diagnostics]): MemberDiagnostics => {
    const { silent, health, http } = object(diagnostics);
    return {
      id,
      health: object(health),
      ...(typeof silent === "string" ? { silent } : {}),
      ...(typeof http === "string" ? { http } : {}),
    };
  });
  const own = members.find(({ health }) => health.mode !== undefined);
  if (typeof own?.health.mode !== "string") throw unexpected(client, "/admin/accounts");
  const of = <Part>(name: "failovers" | "pace") =>
    Object.entries(response).flatMap(([node, diagnostics]) =>
      list(object(diagnostics)[name]).map((part) => ({ ...part, node }) as Part),
    );
  // Order by epoch before time, because the members' clocks may differ.
  const events = of<HistoryEvent>("failovers").sort((a, b) => a.epoch - b.epoch || a.at - b.at);
  return { nowMs, mode: own.health.mode, members, events, minutes: of<LatencyMinute>("pace") };
}

/** Returns the member that reports being leader in the highest term. */
export function leaderOf({ members }: ClusterDiagnostics): MemberDiagnostics | undefined {
  return members
    .filter(({ health }) => health.isLeader === true)
    .sort((a, b) => Number(b.health.term) - Number(a.health.term))[0];
}

/** Formats a `nornicctl` command line that is directed at the member's HTTP endpoint, if known. */
export function commandAt({ http }: MemberDiagnostics, ...args: string[]): string {
  return sh`nornicctl ${http === undefined ? args : ["--endpoint", http, ...args]}`;
}
