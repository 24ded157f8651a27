/**
 * The one policy for the options of public calls. An option whose meaning is plain takes
 * effect. Any other is rejected by name.
 */

import { isMisspelling } from "../../base/nearest.ts";
import type { Logger } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";

export interface OptionRule {
  /** Completes the sentence "NAME must be". */
  readonly expected: string;
  /** @returns the value to use; undefined if the given one is unusable */
  readonly parse: (value: unknown) => unknown;
  /** Other names of the option. Case, `_` and `-` never matter. */
  readonly aliases?: readonly string[];
  /** The values besides null that count as absent. */
  readonly absent?: readonly unknown[];
  /** Never suggested. */
  readonly isInternal?: boolean;
}

/** A rule for every option, so that a new option without one does not compile. */
export type OptionRules<Options> = { readonly [Name in keyof Options]-?: OptionRule };

type Values = Record<string, unknown>;

/** The option that an unknown name stands for, or is closest to. */
interface Match {
  readonly name: string | undefined;
  readonly isCertain: boolean;
}

/** Bounds the caches of unknown names and of warnings. Further warnings are dropped. */
const REMEMBERED_MAX = 256;
const NO_OPTIONS = Object.freeze({});
const warnings = new WeakMap<Logger, Set<string>>();

export class OptionChecker<Options extends object> {
  readonly #rules: ReadonlyMap<string, OptionRule>;
  readonly #publicNames: readonly string[];
  readonly #matches = new Map<string, Match>();
  readonly #toError: (name: string, problem: string) => Error;

  constructor(rules: OptionRules<Options>, toError = invalidOption) {
    this.#rules = new Map(Object.entries(rules));
    this.#publicNames = [...this.#rules].flatMap(([name, rule]) => (rule.isInternal ? [] : name));
    this.#toError = toError;
  }

  /**
   * @returns the options under their proper names and types: `given` itself if it has them
   * @throws ReplicationError `INVALID` naming the option
   */
  check(given: unknown, logger: Logger): Options {
    if (given === undefined || given === null) return NO_OPTIONS as Options;
    if (typeof given !== "object") return this.#withoutOptions(given);
    for (const name in given) {
      const value = (given as Values)[name];
      const rule = this.#rules.get(name);
      const isProper =
        rule && (value === undefined || (!isAbsent(rule, value) && rule.parse(value) === value));
      if (!isProper) return this.#normalize(given as Values, logger) as Options;
    }
    return given as Options;
  }

  /** Like `check`, but returns a plain object: a structured clone drops inherited options. */
  copy(given: unknown, logger: Logger): Options {
    return this.#normalize(this.check(given, logger) as Values, logger) as Options;
  }

  /** Whether the name is a spelling or a misspelling of an option. */
  knows(name: string): boolean {
    return this.#match(name).name !== undefined;
  }

  #withoutOptions(given: unknown): Options {
    const level = this.#rules.get("level")?.parse(given);
    if (level !== undefined) return { level } as Options;
    const timeoutMs =
      typeof given === "number" ? this.#rules.get("timeoutMs")?.parse(given) : undefined;
    if (timeoutMs !== undefined) return { timeoutMs } as Options;
    if (typeof given === "string" && this.#rules.has("target")) return { target: given } as Options;
    const problem = `must be an object with some of ${this.#publicNames.join(", ")}`;
    throw this.#toError("options", problem);
  }

  #normalize(given: Values, logger: Logger): Values {
    const options: Values = {};
    for (const name of this.#rules.keys()) {
      if (name in given) options[name] = this.#parse(name, given[name]);
    }
    for (const key in given) {
      if (this.#rules.has(key)) continue;
      const { name, isCertain } = this.#match(key);
      if (name !== undefined && isCertain && options[name] === undefined) {
        options[name] = this.#parse(name, given[key]);
        warnOnce(logger, "option_renamed", `The option ${key} is read as ${name}; rename it`);
      } else if (given[key] !== undefined && given[key] !== null) {
        const advice = name ? `did you mean ${name}?` : `use ${this.#publicNames.join(", ")}`;
        throw this.#toError(key, `is not an option of this call; ${advice}`);
      }
    }
    return options;
  }

  #parse(name: string, given: unknown): unknown {
    const rule = this.#rules.get(name) as OptionRule;
    if (isAbsent(rule, given)) return undefined;
    const value = rule.parse(given);
    if (value === undefined) throw this.#toError(name, `must be ${rule.expected}`);
    return value;
  }

  #match(key: string): Match {
    const match = this.#matches.get(key) ?? this.#search(fold(key));
    if (this.#matches.size < REMEMBERED_MAX) this.#matches.set(key, match);
    return match;
  }

  #search(folded: string): Match {
    for (const [name, { aliases = [] }] of this.#rules) {
      if ([name, ...aliases].map(fold).includes(folded)) return { name, isCertain: true };
    }
    const name = this.#publicNames.find(
      (one) => isTypo(folded, fold(one)) || isTypo(folded, stem(one)),
    );
    return { name, isCertain: false };
  }
}

function isAbsent({ absent }: OptionRule, value: unknown): boolean {
  return value === undefined || value === null || absent?.includes(value) === true;
}

const fold = (name: string): string => name.toLowerCase().replace(/[_-]/g, "");
/** A name without its unit. */
const stem = (name: string): string => fold(name.replace(/Ms$/, ""));

/** Two edits make another word of a short name, so only exchanged letters count there. */
function isTypo(given: string, known: string): boolean {
  if (known.length > 4) return isMisspelling(given, known);
  return [...given].sort().join() === [...known].sort().join();
}

function invalidOption(field: string, problem: string): Error {
  return new ReplicationError("INVALID", `the call had no effect: ${field} ${problem}`, { field });
}

export function warnOnce(logger: Logger, event: string, message: string): void {
  const logged = warnings.get(logger) ?? new Set<string>();
  if (logged.has(message) || logged.size >= REMEMBERED_MAX) return;
  warnings.set(logger, logged.add(message));
  logger.log("warn", event, message);
}
