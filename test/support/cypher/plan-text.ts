import type { PlanStep } from "../../../pkg/database/cypher/index.ts";

const DETAILS_MAX = 100;

/** Renders a plan as a text table, from its root down. A plan that runs per row is indented. */
export function renderPlan(root: PlanStep): string {
  const header = [
    "Operator",
    "Details",
    "Estimated Rows",
    ...(root.rows === undefined ? [] : ["Rows"]),
  ];
  const table = [header, ...linesOf(root, 0)];
  const widths = header.map((_, at) => Math.max(...table.map((line) => (line[at] ?? "").length)));
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const shown = table.map(
    (line) => `| ${widths.map((width, at) => (line[at] ?? "").padEnd(width)).join(" | ")} |`,
  );
  return [rule, shown[0], rule, ...shown.slice(1), rule].join("\n");
}

function linesOf(
  { operator, details, estimatedRows, rows, children }: PlanStep,
  depth: number,
): string[][] {
  const [input, ...nested] = children;
  const short = details.length > DETAILS_MAX ? `${details.slice(0, DETAILS_MAX)}…` : details;
  return [
    [
      `${"  ".repeat(depth)}${operator}`,
      short,
      String(Math.ceil(estimatedRows)),
      String(rows ?? ""),
    ],
    ...nested.flatMap((child) => linesOf(child, depth + 1)),
    ...(input === undefined ? [] : linesOf(input, depth)),
  ];
}
