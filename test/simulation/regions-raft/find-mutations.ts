import { type Finding, findViolation, type Seeds } from "../cores/find-violation.js";
import { type Mutation, mutate } from "./mutations.js";
import { runSeed } from "./run.js";

/** The first seed that detects the injected bug, if any. */
export function findMutation(mutation: Mutation, seeds: Seeds): Finding | undefined {
  const rules = mutate(mutation);
  return findViolation(seeds, (seed) => runSeed(seed, rules));
}
