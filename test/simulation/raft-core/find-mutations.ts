import { type Finding, findViolation, type Seeds } from "../cores/find-violation.ts";
import { type Mutation, mutate } from "./mutations.ts";
import { runSeed } from "./run.ts";

/** Returns the first seed that detects the mutation, if any. */
export function findMutation(
  mutation: Mutation,
  seeds: Seeds & { readonly steps: number },
): Finding | undefined {
  const rules = mutate(mutation);
  return findViolation(seeds, (seed) => runSeed(seed, seeds.steps, rules));
}
