/** The options that reads and writes take for every kind of state. */

import { parseRequestId } from "../../base/index.js";
import { type ApplyOptions, DURABILITIES, type WriteOptions } from "../replicator.js";
import { OptionChecker, type OptionRules } from "./checker.js";
import { COUNT, INTERNAL, MILLISECONDS, oneOf, strict, withMethods } from "./rules.js";

export const WAIT_RULES: OptionRules<ApplyOptions> = {
  timeoutMs: MILLISECONDS,
  signal: { ...withMethods("an AbortSignal", "addEventListener"), aliases: ["abortSignal"] },
};

export const WRITE_RULES: OptionRules<WriteOptions> = {
  requestId: strict({
    expected: "1 to 128 printable ASCII characters",
    parse: (value) => {
      if (typeof value === "string") return parseRequestId(value);
      return Number.isSafeInteger(value) || typeof value === "bigint" ? String(value) : undefined;
    },
    aliases: ["idempotencyKey"],
    resembles: /^x?req.*(id|key|token)$|idempoten|dedup|^id$/,
  }),
  ...WAIT_RULES,
  durability: {
    ...oneOf(DURABILITIES),
    resembles: /^durab|^write(concern|consistency)/,
  },
  term: { ...strict(COUNT), resembles: /^fenc/ },
  claim: INTERNAL,
};

export const WRITE_OPTIONS = new OptionChecker<WriteOptions>(WRITE_RULES);
