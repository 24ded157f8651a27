import { printableText } from "../base/printable.ts";

/** One configuration problem, described well enough to fix it without the manual. */
export interface Problem {
  /** The setting as the user spelled it: a variable, a flag, or a key in the file. */
  readonly setting: string;
  /** The supplied value; `(redacted)` for a secret, null if none was supplied. */
  readonly given: string | null;
  readonly allowed: string | null;
  /** For an unknown name, the closest known one. */
  readonly nearest: string | null;
  readonly sentence: string;
}

export function problemOf(setting: string, sentence: string, more?: Partial<Problem>): Problem {
  return { setting, given: null, allowed: null, nearest: null, sentence, ...more };
}

/** Reports all problems of a configuration at once, and aborts startup. */
export class ConfigError extends Error {
  readonly problems: readonly Problem[];
  override readonly name = "ConfigError";
  readonly code = "INVALID";
  constructor(problems: readonly Problem[]) {
    super(`the configuration has ${problems.length} problem(s):\n${renderProblems(problems)}`);
    this.problems = problems;
  }
}

/**
 * The settings may be right, but this machine's name or address is not available, as early in a
 * boot. Unlike after another `ConfigError`, a service manager should start the program again.
 */
export class MachineNotListedError extends ConfigError {}

/** Formats one line per problem, without secrets. */
export function renderProblems(problems: readonly Problem[]): string {
  return problems
    .map((problem) => printableText(`${problem.setting}: ${problem.sentence}`))
    .join("\n");
}
