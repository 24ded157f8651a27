import type { NodeState } from "../app/use-node.ts";
import { capitalize, count } from "../ui/format.ts";
import { Notice } from "../ui/states.tsx";

const TONES = {
  critical: "bad",
  error: "bad",
  degraded: "warn",
  unknown: "warn",
  warning: "info",
} as const;

/** The problems of this node, its leader, and every member's application and files, and this node's set-aside data. */
export function ProblemNotices({ node: { own, status } }: { readonly node: NodeState }) {
  const { items = 0 } = own.set_aside ?? {};
  return (
    <>
      {status.problems.map(({ code, severity, cause, remedy, reported_by }) => (
        <Notice key={cause} tone={TONES[severity]}>
          <strong>{`${capitalize(code.replaceAll("_", " "))}: ${cause}`}</strong>
          <p>{`${reported_by ? `Reported by ${reported_by}. ` : ""}Next: ${remedy.text}`}</p>
        </Notice>
      ))}
      {items > 0 && (
        <Notice tone="info">
          {`${own.node_id} keeps ${count(items, "item")} of replaced data: `}
          <code>nornicctl set-aside list</code>
        </Notice>
      )}
    </>
  );
}
