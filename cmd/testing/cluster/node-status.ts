/** Reads and formats the state of running nodes. */

import { type PlannedNode, WITNESS } from "./plan.ts";

const PROBE_MS_MAX = 2_000;

export interface NodeInfo extends Pick<PlannedNode, "id" | "region" | "clusterPort" | "url"> {
  /** The variable `PORT` of the user's program. */
  readonly port: string | undefined;
  readonly bolt: string | undefined;
  readonly sql: string | undefined;
  readonly pid: number | undefined;
  /** How the process ended; undefined while it runs. */
  readonly exit: string | undefined;
}

/** The fields of `/health` that the launcher uses. A witness has only a state. */
interface Health {
  readonly state: string;
  readonly reason?: string | null;
  readonly healthy?: boolean;
  readonly role?: string;
  readonly is_leader?: boolean;
  readonly leader_id?: string | null;
  readonly in_sync?: unknown;
  readonly term?: number;
  readonly commit_index?: number;
  readonly applied_index?: number;
  readonly lag_entries?: number;
  readonly primary_region?: string | null;
  readonly regions?: readonly { readonly state: string; readonly lag_entries: number }[];
}

export interface NodeStatus extends NodeInfo {
  /** Undefined if the node does not respond. */
  readonly health?: Health;
}

export async function probe<Node extends NodeInfo>(node: Node): Promise<Node & NodeStatus> {
  if (node.exit !== undefined) return node;
  try {
    const response = await fetch(`${node.url}/health`, {
      signal: AbortSignal.timeout(PROBE_MS_MAX),
    });
    const { replication } = (await response.json()) as { replication?: Health };
    return {
      ...node,
      health: replication ?? { state: node.id === WITNESS ? "ready" : "starting" },
    };
  } catch {
    return node;
  }
}

/** Whether the node serves requests, could take over, and has sent its writes to the other regions. */
export function isReady({ id, health }: NodeStatus): boolean {
  if (health === undefined || id === WITNESS) return health !== undefined;
  const regions = health.is_leader ? (health.regions ?? []) : [];
  return (
    health.healthy === true &&
    health.state === "ready" &&
    health.leader_id !== null &&
    (health.is_leader === true || health.in_sync !== false) &&
    regions.every(({ state, lag_entries }) => state === "streaming" && lag_entries === 0)
  );
}

export function hasPrimaryRegion(nodes: readonly NodeStatus[]): boolean {
  return nodes.some(({ health }) => health?.primary_region !== undefined);
}

export function stateOf({ exit, health }: NodeStatus): string {
  if (exit !== undefined) return `down (${exit})`;
  if (health === undefined) return "does not respond";
  if (["ready", "unavailable"].includes(health.state) && health.healthy === false && health.reason)
    return `not ready: ${health.reason}`;
  return health.reason ? `${health.state}: ${health.reason}` : health.state;
}

const COLUMNS: Readonly<Record<string, (node: NodeStatus) => string | number | undefined>> = {
  node: ({ id }) => id,
  port: ({ port }) => port,
  http: ({ url }) => url,
  bolt: ({ bolt }) => bolt,
  sql: ({ sql }) => sql,
  pid: ({ pid, exit }) => (exit === undefined ? pid : undefined),
  role: ({ health }) => health?.role,
  term: ({ health }) => health?.term,
  commit: ({ health }) => health?.commit_index,
  applied: ({ health }) => health?.applied_index,
  lag: ({ health }) => health?.lag_entries,
  state: stateOf,
};

/** The lines of a table, without its empty columns. */
export function tableOf(nodes: readonly NodeStatus[]): string[] {
  const columns = Object.entries(COLUMNS)
    .filter(([, cellOf]) => nodes.some((node) => cellOf(node) !== undefined))
    .map(([title, cellOf]) => {
      const cells = [title, ...nodes.map((node) => String(cellOf(node) ?? "-"))];
      const width = Math.max(...cells.map(({ length }) => length));
      return cells.map((cell) => cell.padEnd(width));
    });
  return Array.from({ length: nodes.length + 1 }, (_, row) =>
    columns
      .map((cells) => cells[row])
      .join("  ")
      .trimEnd(),
  );
}
