import { useRef } from "preact/hooks";
import type { Api } from "../api/client.ts";
import type { ClusterDiagnostics } from "../api/types.ts";
import { type Resource, useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import type { NodeState } from "../app/use-node.ts";
import { Card } from "../ui/card.tsx";
import { Loaded, Loading } from "../ui/states.tsx";
import { BackupCard } from "./backup-card.tsx";
import { Figures } from "./figures.tsx";
import { ProblemNotices } from "./problem-notices.tsx";
import { RegionFailover } from "./region-failover.tsx";
import { Timeline } from "./timeline.tsx";
import { Topology } from "./topology.tsx";
import { VerificationCard } from "./verification-card.tsx";

const DIAGNOSTICS_POLL_MS = 2_000;

/**
 * Polls the members' diagnostics. A member that stops responding keeps its last history, which
 * explains the failover that follows, and its last verification.
 */
function useDiagnostics(api: Api): Resource<ClusterDiagnostics> {
  const last = useRef<ClusterDiagnostics>({});
  const load = async () => {
    const members = Object.entries(await api.get<ClusterDiagnostics>("admin/accounts"));
    const withPast = members.map(([id, one]) => {
      const { failovers = [], verification } = last.current[id] ?? {};
      return [id, { failovers, ...(verification && { verification }), ...one }] as const;
    });
    last.current = Object.fromEntries(withPast);
    return last.current;
  };
  return useResource("diagnostics", load, DIAGNOSTICS_POLL_MS);
}

export function ClusterView({ node }: { readonly node: Resource<NodeState> }) {
  const diagnostics = useDiagnostics(useSession().api);
  const { data, problem } = node;
  if (data === undefined) {
    return (
      <div class="page">
        <Card title="Members">
          <Loaded resource={node}>{() => null}</Loaded>
        </Card>
        {!problem && (
          <Card title="Timeline">
            <Loading />
          </Card>
        )}
      </div>
    );
  }
  // While the node is down, the last state stays visible, dimmed and without controls.
  const isDown = problem?.code === "UNREACHABLE";
  const details = isDown && diagnostics.data ? { ...diagnostics, problem: undefined } : diagnostics;
  return (
    <div class={problem ? "page stale" : "page"} inert={isDown}>
      {problem && !isDown && <Loaded resource={node}>{() => null}</Loaded>}
      <ProblemNotices node={data} />
      <RegionFailover node={data} />
      <Figures node={data} diagnostics={diagnostics.data} />
      <Topology node={data} diagnostics={diagnostics.data} />
      <div class="columns">
        <Timeline diagnostics={details} />
        <div class="stack">
          <VerificationCard diagnostics={details} isStandalone={data.own.mode === "standalone"} />
          <BackupCard diagnostics={details} />
        </div>
      </div>
    </div>
  );
}
