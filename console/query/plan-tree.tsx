import type { PlanStep } from "../api/types.ts";
import { Scroller } from "../ui/card.tsx";
import { number } from "../ui/format.ts";

type Guide = "blank" | "through" | "branch" | "last";

/** Flattens the tree, with the guide lines to draw before each operator. */
function flatten(
  step: PlanStep,
  guides: readonly Guide[] = [],
): { step: PlanStep; guides: readonly Guide[] }[] {
  const inherited = guides.map((guide) =>
    guide === "branch" || guide === "through" ? "through" : "blank",
  );
  const children = step.children.flatMap((child, at) =>
    flatten(child, [...inherited, at === step.children.length - 1 ? "last" : "branch"]),
  );
  return [{ step, guides }, ...children];
}

const optional = (value: number | undefined) => (value === undefined ? "" : number(value));

/** The operators of `EXPLAIN` or `PROFILE`. Each reads the rows of its children. */
export function PlanTree({ plan }: { readonly plan: PlanStep }) {
  const isProfile = plan.rows !== undefined;
  return (
    <Scroller label="Plan">
      <table class="plan">
        <thead>
          <tr>
            <th>Operator</th>
            <th>Details</th>
            <th class="numeric">Estimated rows</th>
            {isProfile && <th class="numeric">Rows</th>}
            {isProfile && <th class="numeric">DB hits</th>}
          </tr>
        </thead>
        <tbody>
          {flatten(plan).map(({ step, guides }, at) => (
            <tr key={at}>
              <td class="operator" style={{ "--depth": guides.length }}>
                <span class="guides">
                  {guides.map((guide, depth) => (
                    <span key={depth} class={guide} />
                  ))}
                </span>
                {step.operator}
              </td>
              <td class="code">{step.details}</td>
              <td class="numeric">{optional(step.estimatedRows)}</td>
              {isProfile && <td class="numeric">{optional(step.rows)}</td>}
              {isProfile && <td class="numeric">{optional(step.dbHits)}</td>}
            </tr>
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}
