/** The options that reads and writes take for every kind of state. */

import { parseRequestId } from "../../base/index.ts";
import { fromAnyBookmark } from "../bookmark.ts";
import {
  type ApplyOptions,
  DURABILITIES,
  READ_LEVELS,
  type ReadOptions,
  type StateReadOptions,
  type WriteOptions,
} from "../replicator.ts";
import { OptionChecker, type OptionRules } from "./checker.ts";
import { COUNT, INTERNAL, MILLISECONDS, oneOf, withMethods } from "./rules.ts";

const WAIT_RULES: OptionRules<ApplyOptions> = {
  timeoutMs: MILLISECONDS,
  signal: { ...withMethods("an AbortSignal", "addEventListener"), aliases: ["abortSignal"] },
};

export const WRITE_RULES: OptionRules<WriteOptions> = {
  requestId: {
    expected: "1 to 128 printable ASCII characters",
    parse: (value) => {
      if (typeof value === "string") return parseRequestId(value);
      return Number.isSafeInteger(value) || typeof value === "bigint" ? String(value) : undefined;
    },
    aliases: ["idempotencyKey"],
  },
  ...WAIT_RULES,
  durability: oneOf(DURABILITIES),
  term: COUNT,
  claim: INTERNAL,
  routing: INTERNAL,
  keyCreatedMs: INTERNAL,
};

export const READ_RULES: OptionRules<StateReadOptions> = {
  level: {
    ...oneOf(READ_LEVELS),
    aliases: ["consistency", "consistencyLevel", "readConsistency", "readLevel"],
  },
  after: {
    expected: "an event, a receipt, a bookmark or a log index",
    parse: fromAnyBookmark,
    // From `header && JSON.parse(header)` and `isOwn && receipt`.
    absent: ["", false],
    aliases: ["bookmark", "bookmarks"],
  },
  maxLagEntries: COUNT,
  ...WAIT_RULES,
};

/** The checker of an admin operation, which takes `timeoutMs` and these options. */
export function operationOptions<Options extends Pick<ApplyOptions, "timeoutMs">>(
  rules: OptionRules<Omit<Options, "timeoutMs">>,
): OptionChecker<Options> {
  return new OptionChecker({ ...rules, timeoutMs: MILLISECONDS } as OptionRules<Options>);
}

export const TIMEOUT_OPTIONS = operationOptions({});
export const WAIT_OPTIONS = new OptionChecker<ApplyOptions>(WAIT_RULES);
export const READ_OPTIONS = new OptionChecker<ReadOptions & Pick<StateReadOptions, "level">>({
  ...READ_RULES,
  key: INTERNAL,
  ignoresUncommitted: INTERNAL,
  seesOwnWrites: INTERNAL,
});
export const WRITE_OPTIONS = new OptionChecker<WriteOptions>(WRITE_RULES);
