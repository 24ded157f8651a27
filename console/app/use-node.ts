import { useRef } from "preact/hooks";
import { type Api, unreachable } from "../api/client.ts";
import type { ClusterStatus, OwnHealth } from "../api/types.ts";
import { type Resource, useResource } from "../api/use-resource.ts";

const POLL_MS = 1_000;
const HEALTH_TIMEOUT_MS = 5_000;

/** The node that served the page, and its view of the cluster. */
export interface NodeState {
  readonly own: OwnHealth;
  readonly status: ClusterStatus;
  /** The members' consoles. A member keeps its last known address while it is down. */
  readonly urls: ReadonlyMap<string, string>;
  /** Committed log entries per second since the previous poll. */
  readonly rate?: number;
  readonly atMs: number;
}

export function useNode(api: Api): Resource<NodeState> {
  const last = useRef<NodeState | undefined>(undefined);
  const load = async () => {
    const [own, status] = await Promise.all([
      ownHealth(),
      api.get<ClusterStatus>("cluster/status"),
    ]);
    last.current = advance(last.current, own, status, Date.now());
    return last.current;
  };
  return useResource("node", load, POLL_MS);
}

/** An unhealthy node responds 503, with the same body. */
async function ownHealth(): Promise<OwnHealth> {
  const signal = AbortSignal.timeout(HEALTH_TIMEOUT_MS);
  const body = await fetch("health", { signal, credentials: "omit", cache: "no-store" })
    .then((response) => response.json())
    .catch(() => undefined);
  if (body?.replication === undefined) throw unreachable(false);
  return body.replication;
}

function advance(
  last: NodeState | undefined,
  own: OwnHealth,
  status: ClusterStatus,
  atMs: number,
): NodeState {
  const urls = new Map<string, string>();
  for (const { id, http } of status.members) {
    const url = http ?? last?.urls.get(id);
    if (url !== undefined && /^https?:\/\//.test(url)) urls.set(id, url);
  }
  if (last === undefined) return { own, status, urls, atMs };
  const entries = Math.max(0, status.commit_index - last.status.commit_index);
  const rate = (entries * 1_000) / Math.max(1, atMs - last.atMs);
  return { own, status, urls, rate, atMs };
}
