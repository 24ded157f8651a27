import type { Problem } from "./types.ts";

export const OUTCOMES: Readonly<Record<Problem["outcome"], string>> = {
  not_applied: "Nothing was changed.",
  unknown:
    "The outcome is unknown, and the change may still appear: check the data before you retry.",
  applied: "The writes were committed: do not run the statement again.",
  partial: "Some batches were committed: do not run the statement again unchanged.",
};
