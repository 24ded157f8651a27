import { type Finding, findViolation, type Seeds } from "../cores/find-violation.js";
import { type Mutation, mutate } from "./mutations.js";
import { runSeed } from "./run.js";

/** Returns the first seed that detects the mutation, if any. */
export function findMutation(
  mutation: Mutation,
  seeds: Seeds & { readonly steps: number },
): Finding | undefined {
  const rules = mutate(mutation);
  return findViolation(seeds, (seed) => runSeed(seed, seeds.steps, rules));
}
