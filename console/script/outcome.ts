/** Says what a failed step, and the steps before it, have left in the database. */
import { OUTCOMES } from "../api/outcomes.ts";
import { changesOf } from "../query/changes.ts";
import { count } from "../ui/format.ts";
import type { Step } from "./script-run.ts";

const TRANSACTION_STATES: Readonly<Record<string, string>> = {
  open: "The transaction is still open.",
  "rolled back": "The transaction was rolled back.",
  abandoned: "The transaction will not commit. The node may hold its locks until its idle timeout.",
};

/** @param steps - of a run whose last step has failed */
export function failureOutcome(steps: readonly Step[]): string {
  const { result, transaction } = steps.at(-1)!;
  const { outcome } = result.problem!;
  // A step outside the transaction, such as EXPLAIN, ends it too by stopping the script.
  const latest = transaction ?? steps.findLast((step) => step.transaction)?.transaction;
  const committed = steps.filter(
    (step) =>
      changesOf(step.result.summary).length > 0 &&
      (step.transaction?.outcome ?? "committed") === "committed",
  ).length;
  const sentences = [
    TRANSACTION_STATES[latest?.outcome ?? ""],
    committed > 0 && `The changes of ${count(committed, "earlier statement")} stay committed.`,
  ].filter(Boolean);
  if (outcome !== "not_applied") return [OUTCOMES[outcome], ...sentences].join(" ");
  if (transaction !== undefined && sentences.length > 0) return sentences.join(" ");
  return [
    steps.length > 1 ? "This statement changed nothing." : OUTCOMES[outcome],
    ...sentences,
  ].join(" ");
}

/** Whether a cancellation has stopped the step. It cannot stop a commit in flight. */
export function wasStopped({ result, isCancelled }: Step): boolean {
  const outcome = result.problem?.outcome;
  return isCancelled && (outcome === "not_applied" || outcome === "partial");
}
