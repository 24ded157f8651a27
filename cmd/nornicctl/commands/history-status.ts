import type { Json } from "../client.ts";
import { bytesText } from "../output.ts";
import { list, object, show } from "../response-fields.ts";

type Row = readonly [name: string, value: string];

/** The history conflicts in `/health` or `/cluster/status` responses, and the next step; or "". */
export function conflictsText(...reports: readonly Json[]): string {
  const lines = [...new Set(reports.flatMap(peerConflicts))].map((one) => `conflict: ${one}\n`);
  if (lines.length === 0) return "";
  return `${lines.join("")}next: nornicctl rejoin, on either node, shows what each side would lose\n`;
}

function peerConflicts({ node_id, as_seen_by, history }: Json): string[] {
  return list(object(history).conflicts).map(({ peer, relation, common_index }) => {
    const nodes = [show(node_id ?? as_seen_by), show(peer)].sort().join(" and ");
    return relation === "foreign"
      ? `${nodes} have foreign histories`
      : `${nodes} forked after entry ${show(common_index)}`;
  });
}

export function historyRows({ history }: Json): Row[] {
  const { id, timeline } = object(history);
  return typeof id === "string" ? [["history", `${id}, timeline ${show(timeline)}`]] : [];
}

export function inactiveRows({ history }: Json): Row[] {
  const { inactive } = object(history);
  if (!Array.isArray(inactive)) return [];
  return inactive.map((text) => ["not active", `until nornicctl upgrade finish: ${show(text)}`]);
}

export function setAsideRows({ set_aside }: Json): Row[] {
  const { items, bytes } = object(set_aside);
  if (!items) return [];
  const size = `${show(items)} ${items === 1 ? "item" : "items"}, ${bytesText(Number(bytes))}`;
  return [["set aside", `${size}: nornicctl set-aside list`]];
}
