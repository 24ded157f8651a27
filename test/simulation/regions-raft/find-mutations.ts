import { type Finding, findViolation, type Seeds } from "../cores/find-violation.ts";
import { type Mutation, mutate } from "./mutations.ts";
import { runSeed } from "./run.ts";

/** The first seed that detects the injected bug, if any. */
export function findMutation(mutation: Mutation, seeds: Seeds): Finding | undefined {
  const rules = mutate(mutation);
  return findViolation(seeds, (seed) => runSeed(seed, rules));
}
