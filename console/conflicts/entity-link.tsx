import { type EdgeSummary, type NodeSummary, summaryText } from "../../pkg/base/caption.ts";
import { useResource } from "../api/use-resource.ts";
import { useSession } from "../app/session.ts";
import { captionLabels, captionOf } from "../graph/caption.ts";
import { useGraphPreferences } from "../graph/preferences.ts";
import { entityHash } from "../query/entity-hash.ts";
import type { GraphNode } from "../values/entities.ts";

/** Names an entity as the Query view does, and opens it there. */
export function EntityLink({ entity }: { readonly entity: NodeSummary | EdgeSummary }) {
  const { api } = useSession();
  const { captions } = useGraphPreferences();
  /** The server's caption is the automatic one. */
  const withChosenCaption = async (summary: NodeSummary): Promise<NodeSummary> => {
    const { id, labels } = summary;
    if (labels === undefined || !captionLabels({ labels }).some((label) => captions.has(label)))
      return summary;
    const node = await api.get<GraphNode>(`nodes/${encodeURIComponent(id)}?types=exact`);
    return { ...summary, caption: captionOf(node, captions) };
  };
  const chosen = useResource(JSON.stringify(entity), async () => {
    if (!("type" in entity)) return withChosenCaption(entity);
    const [from, to] = await Promise.all([entity.from, entity.to].map(withChosenCaption));
    return { ...entity, from: from!, to: to! };
  });
  const href = entityHash("type" in entity ? "relationship" : "node", entity.id);
  return <a href={href}>{summaryText(chosen.data ?? entity)}</a>;
}
