// Reads the command line of `npm run check` and `npm run release-check`.
import { parseArgs } from "node:util";
import { changedFiles, filtersFor } from "./changed-tests.mjs";

const OPTIONS = {
  list: { type: "boolean" },
  resume: { type: "boolean" },
  changed: { type: "boolean" },
  since: { type: "string" },
  shard: { type: "string" },
};

/** `chaos` selects every step `chaos/…`. */
const selects = (word, { name }) => name === word || name.startsWith(`${word}/`);

const withFlags = (step, flags) => ({
  ...step,
  flags: [...new Set([...flags, ...step.flags, "--passWithNoTests"])],
});

/**
 * @param {import("./check-steps.mjs").Step[]} all
 * @param {string[]} args - names of steps, and options
 * @param {string} root - the checkout
 * @returns the options, and the steps to run @throws Error if the arguments are invalid
 */
export function selectSteps(all, args, root) {
  const { values, positionals } = parseArgs({ args, options: OPTIONS, allowPositionals: true });
  const unknown = positionals.find((word) => !all.some((step) => selects(word, step)));
  if (unknown !== undefined)
    throw new Error(`Unknown step ${unknown}. Steps: ${all.map(({ name }) => name).join(", ")}`);
  let steps = all.filter(
    (step) => positionals.length === 0 || positionals.some((word) => selects(word, step)),
  );
  if (values.changed || values.since !== undefined)
    steps = affectedBy(changedFiles(root, values.since ?? "HEAD"), steps, root);
  if (values.shard !== undefined) steps = shardOf(steps, values.shard);
  return { ...values, steps };
}

/**
 * Narrows each step to the tests that the changed files select, and omits a step that has none.
 * @param {readonly string[]} files @param {import("./check-steps.mjs").Step[]} steps
 * @param {string} root - the checkout
 */
export function affectedBy(files, steps, root) {
  const filters = filtersFor(files, root);
  if (filters === undefined) return steps;
  return steps.flatMap((step) => {
    if (step.isAlwaysAffected) return [step];
    if (step.isDivisible) return [withFlags(step, filters)];
    const isSelected = (file) => filters.some((filter) => file.includes(filter));
    return step.files?.some(isSelected) ? [step] : [];
  });
}

/** Every shard runs its part of each divisible step. The other steps are assigned in turn. */
function shardOf(steps, shard) {
  const [, index, count] = /^(\d+)\/(\d+)$/.exec(shard)?.map(Number) ?? [];
  if (!(index >= 1 && index <= count))
    throw new Error(`--shard: expected INDEX/COUNT, such as 1/4; got ${shard}`);
  const whole = steps.filter((step) => !step.isDivisible);
  return steps.flatMap((step) => {
    if (step.isDivisible) return [withFlags(step, [`--shard=${shard}`])];
    return whole.indexOf(step) % count === index - 1 ? [step] : [];
  });
}
