import type { PlanStep } from "./compile/compiler.js";

const DETAILS_MAX = 100;

/** Renders a plan as a text table in execution order, with child operators indented. */
export function renderPlan(plan: readonly PlanStep[]): string {
  const lines = plan.flatMap((step) => linesOf(step, 0));
  const isProfiled = plan.some(({ rows }) => rows !== undefined);
  const header = ["Operator", "Details", ...(isProfiled ? ["Rows"] : [])];
  const table = [header, ...lines.map((line) => line.slice(0, header.length))];
  const widths = header.map((_, at) => Math.max(...table.map((line) => (line[at] ?? "").length)));
  const rule = `+${widths.map((width) => "-".repeat(width + 2)).join("+")}+`;
  const shown = table.map(
    (line) => `| ${widths.map((width, at) => (line[at] ?? "").padEnd(width)).join(" | ")} |`,
  );
  return [rule, shown[0], rule, ...shown.slice(1), rule].join("\n");
}

function linesOf({ operator, details, rows, children }: PlanStep, depth: number): string[][] {
  const short = details.length > DETAILS_MAX ? `${details.slice(0, DETAILS_MAX)}…` : details;
  const own = [`${"  ".repeat(depth)}${operator}`, short, rows === undefined ? "" : String(rows)];
  return [own, ...children.flatMap((child) => linesOf(child, depth + 1))];
}
