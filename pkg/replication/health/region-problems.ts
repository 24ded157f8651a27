import { problemIf } from "../catalogue.ts";
import type { RegionHealth } from "../health-types.ts";
import type { Diagnosis, HealthProblem, ProblemCode } from "../problem.ts";

/** @param diagnosis - what `report.reason` was rendered from */
export function regionProblems(report: RegionHealth, diagnosis?: Diagnosis): HealthProblem[] {
  const { region: subject, state, clockAheadMs } = report;
  const code = codeOf(report);
  const cause = `region ${subject}: ${diagnosis?.cause ?? state}`;
  const skew =
    clockAheadMs > 0 && `region ${subject}: its clock is ${clockAheadMs / 1_000} s ahead`;
  return [
    ...(code ? problemIf(code, cause, { subject, remedy: diagnosis?.remedy }) : []),
    ...problemIf("clock_skew", skew, { subject }),
  ];
}

function codeOf({ state, history, differences, reason }: RegionHealth): ProblemCode | undefined {
  if (history !== undefined) return "region_conflict";
  if (state === "refused") return "region_refused";
  if (differences !== undefined) return "region_differs";
  if (state === "given_up") return "region_given_up";
  if (state === "asking") return "region_unreachable";
  return state !== "unknown" && reason ? "region_waiting" : undefined;
}
