import { type Finding, findViolation, type Seeds } from "../cores/find-violation.js";
import { type Mutation, mutate } from "./mutations.js";
import { runSeed } from "./run.js";

/** The first seed that exposes the planted bug, if any. */
export function findMutation(
  mutation: Mutation,
  seeds: Seeds & { readonly steps: number },
): Finding | undefined {
  const rules = mutate(mutation);
  return findViolation(seeds, (seed) => runSeed(seed, seeds.steps, rules));
}
