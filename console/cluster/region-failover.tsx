import { sh } from "../../pkg/base/shell.ts";
import type { NodeState } from "../app/use-node.ts";
import { Notice } from "../ui/states.tsx";

/** Offers to replace a primary region that is out of reach. That needs a stopped node, so no button can do it. */
export function RegionFailover({ node: { own, status } }: { readonly node: NodeState }) {
  const { region, primary_region: primary } = own;
  if (status.leader !== null || !primary || primary === region) return null;
  return (
    <Notice tone="warn">
      <strong>{`No leader of the primary region ${primary} is known.`}</strong>
      <p>
        {`If ${primary} is lost, promote ${region}: make sure that ${primary} takes no writes, stop one node of ${region}, and run `}
        <code>{sh`nornicctl doctor --lost ${primary}`}</code>
        {` there. Writes that had not left ${primary} are lost.`}
      </p>
    </Notice>
  );
}
