import type { Resource } from "../api/use-resource.ts";
import { hasRole, useSession } from "../app/session.ts";
import type { NodeState } from "../app/use-node.ts";
import { Card } from "../ui/card.tsx";
import { Empty, Loaded, NeedsRole } from "../ui/states.tsx";
import { RegionConflicts } from "./region-conflicts.tsx";
import { Salvage } from "./salvage.tsx";

export function ConflictsView({ node }: { readonly node: Resource<NodeState> }) {
  const { identity } = useSession();
  const mode = node.data?.own.mode;
  const hasConflicts = mode === "multi_region" || mode === "ha_standby";
  if (hasConflicts && !hasRole(identity, "admin"))
    return <NeedsRole needed="admin" held={identity.role} />;
  return (
    <div class="page">
      {mode === "multi_region" && <RegionConflicts node={node.data!} />}
      {mode === "ha_standby" && <Salvage node={node.data!} />}
      {!hasConflicts && (
        <Card title="Conflicts">
          <Loaded resource={node}>
            {() => (
              <Empty icon="check" title={`Mode ${mode} has no conflicts`}>
                <p>
                  One log orders all writes. This view shows concurrent writes of several regions,
                  and the writes that a former primary salvaged.
                </p>
              </Empty>
            )}
          </Loaded>
        </Card>
      )}
    </div>
  );
}
