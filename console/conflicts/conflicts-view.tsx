import type { Resource } from "../api/use-resource.js";
import { hasRole, useSession } from "../app/session.js";
import type { NodeState } from "../app/use-node.js";
import { Card } from "../ui/card.js";
import { Empty, Loaded, NeedsRole } from "../ui/states.js";
import { RegionConflicts } from "./region-conflicts.js";
import { Salvage } from "./salvage.js";

export function ConflictsView({ node }: { readonly node: Resource<NodeState> }) {
  const { identity } = useSession();
  const mode = node.data?.own.mode;
  const hasConflicts = mode === "multi_region" || mode === "ha_standby";
  if (hasConflicts && !hasRole(identity, "admin"))
    return <NeedsRole needed="admin" held={identity.role} />;
  return (
    <div class="page">
      {mode === "multi_region" && <RegionConflicts />}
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
