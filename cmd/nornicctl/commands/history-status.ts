import type { Json } from "../client.js";
import { bytesText } from "../output.js";
import { list, object, show } from "../response-fields.js";

type Row = readonly [name: string, value: string];

/** The history conflicts in `/health` or `/cluster/status` responses, and the next step; or "". */
export function conflictsText(...reports: readonly Json[]): string {
  const section = (conflicts: readonly string[], next: string): string =>
    conflicts.length === 0
      ? ""
      : `${[...new Set(conflicts)].map((one) => `conflict: ${one}\n`).join("")}next: ${next}\n`;
  return (
    section(
      reports.flatMap(peerConflicts),
      "nornicctl rejoin, on either node, shows what each side would lose",
    ) + section(reports.flatMap(regionConflicts), "nornicctl region status")
  );
}

function peerConflicts({ node_id, as_seen_by, history }: Json): string[] {
  return list(object(history).conflicts).map(({ peer, relation, common_index }) => {
    const nodes = [show(node_id ?? as_seen_by), show(peer)].sort().join(" and ");
    return relation === "foreign"
      ? `${nodes} have foreign histories`
      : `${nodes} forked after entry ${show(common_index)}`;
  });
}

function regionConflicts({ region: own, regions }: Json): string[] {
  return list(regions)
    .filter(({ history }) => history === "forked" || history === "foreign")
    .map(
      ({ region, history }) =>
        `regions ${show(own)} and ${show(region)} have ${show(history)} histories`,
    );
}

export function historyRows({ history }: Json): Row[] {
  const { id, timeline } = object(history);
  return typeof id === "string" ? [["history", `${id}, timeline ${show(timeline)}`]] : [];
}

export function inactiveRows({ history }: Json): Row[] {
  const { inactive } = object(history);
  if (!Array.isArray(inactive) || inactive.length === 0) return [];
  return [["not active", `until nornicctl upgrade finish: ${inactive.map(show).join("; ")}`]];
}

export function setAsideRows({ set_aside, reason }: Json): Row[] {
  const { items, bytes, blocked, rejoin_requested } = object(set_aside);
  const rows: Row[] = [];
  if (Number(items) > 0) {
    const size = `${show(items)} ${items === 1 ? "item" : "items"}, ${bytesText(Number(bytes))}`;
    rows.push(["set aside", `${size}: nornicctl set-aside list`]);
  }
  if (blocked && blocked !== reason) rows.push(["repair", show(blocked)]);
  if (rejoin_requested) rows.push(["rejoin", "the next start sets this node's data aside"]);
  return rows;
}
