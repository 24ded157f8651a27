/** Faults of the optimizer and the read cache, planted in the real code for one test. */

import { vi } from "vitest";
import { LOGICAL_RULES, PHYSICAL_RULES } from "../../../pkg/database/cypher/optimizer/optimize.ts";
import type { Pipeline, Step } from "../../../pkg/database/cypher/planner/plan.ts";
import { CachedLinks } from "../../../pkg/storage/cache/cached-links.ts";
import { CachedRecords } from "../../../pkg/storage/cache/cached-records.ts";
import { LinkPage } from "../../../pkg/storage/cache/link-page.ts";

const mapSteps = (pipeline: Pipeline, map: (step: Step) => Step): Pipeline => ({
  ...pipeline,
  steps: pipeline.steps.map(map),
});

export const ENGINE_BUGS: Readonly<Record<string, () => void>> = {
  "top-k forgets SKIP": () => {
    const rule = LOGICAL_RULES["top-k"];
    vi.spyOn(LOGICAL_RULES, "top-k").mockImplementation((pipeline) =>
      mapSteps(rule(pipeline), (step) =>
        step.op === "sort" && step.top ? { ...step, top: step.top.slice(-1) } : step,
      ),
    );
  },
  "a pruning expansion is used where duplicates count": () => {
    const rule = PHYSICAL_RULES["pruning-expand"];
    vi.spyOn(PHYSICAL_RULES, "pruning-expand").mockImplementation((pipeline) =>
      rule({ ...pipeline, isSet: true }),
    );
  },
  "a filter is pushed into an OPTIONAL MATCH": () => {
    vi.spyOn(LOGICAL_RULES, "push-predicates").mockImplementation((pipeline) => {
      const steps: Step[] = [];
      for (const step of pipeline.steps) {
        const last = steps.at(-1);
        if (step.op !== "filter" || last?.op !== "optional") steps.push(step);
        else
          steps.splice(-1, 1, {
            op: "optional",
            body: { ...last.body, steps: [...last.body.steps, step] },
          });
      }
      return { ...pipeline, steps };
    });
  },
  "a filter is moved in front of a limit": () => {
    vi.spyOn(LOGICAL_RULES, "push-predicates").mockImplementation((pipeline) => {
      const steps = [...pipeline.steps];
      for (const [at, step] of pipeline.steps.entries())
        if (step.op === "filter" && steps[at - 1]?.op === "limit")
          steps.splice(at - 1, 2, step, steps[at - 1]!);
      return { ...pipeline, steps };
    });
  },
  "a cached record survives a write": () => {
    vi.spyOn(CachedRecords.prototype, "refresh").mockImplementation(() => {});
  },
  "cached relationships survive a write": () => {
    vi.spyOn(CachedLinks.prototype, "refresh").mockImplementation(() => {});
  },
  "a deleted relationship stays cached": () => {
    const { patch } = LinkPage.prototype;
    vi.spyOn(LinkPage.prototype, "patch").mockImplementation(function (this: LinkPage, ...change) {
      return change[2] < 0 ? 0 : patch.apply(this, change);
    });
  },
};
