import type { HealthProblem } from "../../replication/problem.ts";
import type { Gauge, Metrics } from "../../runtime/index.ts";

/** Counts the problems of a node or a witness. A problem that has ended has no sample. */
export class ProblemGauge {
  readonly #gauge: Gauge;
  #problems: readonly HealthProblem[] = [];

  constructor(metrics: Metrics) {
    const help = "Number of current problems of this node";
    this.#gauge = metrics.gauge("nornicdb_problems", help, ["code", "severity"]);
  }

  set(problems: readonly HealthProblem[]): void {
    for (const { code, severity } of this.#problems) this.#gauge.forget({ code, severity });
    this.#problems = problems;
    for (const { code, severity } of problems) {
      const alike = problems.filter((one) => one.code === code && one.severity === severity);
      this.#gauge.set(alike.length, { code, severity });
    }
  }
}
