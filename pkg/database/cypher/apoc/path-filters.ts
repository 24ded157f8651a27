/** Parses the filter strings of APOC's path expanders. */

import type { Adjacency } from "../planner/plan.ts";

/** What a traversal does at a node. */
export interface Verdict {
  readonly includes: boolean;
  readonly continues: boolean;
}

/** Alternatives, each a list of labels that a node must all have. */
type LabelPattern = (readonly string[])[];

/** The label patterns of one step, by their operator. */
type LabelStep = Readonly<Record<"+" | "-" | "/" | ">", LabelPattern>>;

/** Parses a step such as `+Person|-Banned|>City:Capital|/Sea`. */
function parseLabelStep(text: string): LabelStep {
  const step: LabelStep = { "+": [], "-": [], "/": [], ">": [] };
  for (const item of text.split("|").map((one) => one.trim())) {
    if (item === "") continue;
    const [, operator = "+", labels = ""] = /^([-+/>])?:?(.*)$/s.exec(item) ?? [];
    const names = labels.split(/(?<!\\):/).map((name) => name.replaceAll("\\:", ":"));
    step[operator as keyof LabelStep].push(labels === "*" ? [] : names);
  }
  return step;
}

/** A repeating sequence of label steps. */
export class LabelFilter {
  readonly #steps: readonly LabelStep[];
  /** Once any step names end nodes or terminators, only those are results. */
  readonly hasEnds: boolean;

  constructor(steps: readonly string[]) {
    this.#steps = steps.map(parseLabelStep);
    this.hasEnds = this.#steps.some((step) => step["/"].length + step[">"].length > 0);
  }

  /** @param isTooShallow - a terminator above `minLevel` does not end the path */
  judge(labels: readonly string[], position: number, isTooShallow: boolean): Verdict {
    const step = this.#steps[position % this.#steps.length];
    if (step === undefined) return { includes: true, continues: true };
    const matches = (pattern: LabelPattern): boolean =>
      pattern.some((required) => required.every((label) => labels.includes(label)));
    if (matches(step["-"])) return { includes: false, continues: false };
    if (matches(step["/"])) return { includes: true, continues: isTooShallow };
    if (matches(step[">"])) return { includes: true, continues: true };
    const isAllowed = step["+"].length === 0 || matches(step["+"]);
    return { includes: isAllowed && !this.hasEnds, continues: isAllowed };
  }
}

/** Parses a step such as `KNOWS>|<LIKES|OWNS`. A missing type stands for every type. */
export function parseRelationshipStep(text: string): readonly Adjacency[] {
  return text.split("|").map((item) => {
    const [, before = item, quotedName, after = ""] = /^(.*?)`(.*)`(.*)$/s.exec(item) ?? [];
    const arrows = before + after;
    const type = quotedName ?? item.replace(/[<>:]/g, "").trim();
    const direction = arrows.includes("<") ? "in" : arrows.includes(">") ? "out" : "both";
    return { direction, types: type === "" ? undefined : [type] };
  });
}
