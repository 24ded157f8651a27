import type { LogIndex } from "../base/index.ts";
import { decodeEnvelope } from "../replication/command-envelope.ts";
import { applicationErrorsOf, ERROR_CODES } from "../replication/errors.ts";
import type { ApplyResult, Entry } from "../replication/ports/index.ts";
import { decodeEntry } from "./decode-entry.ts";
import { findNonJson } from "./json-check.ts";

/**
 * Validates the results that the state machine returned for a batch, and returns one per command. A
 * missing or invalid result becomes an error for that command's caller only. The node keeps
 * running: the entry is already committed and applied, so stopping would repair nothing.
 */
export function checkResults(entries: readonly Entry[], returned: unknown): ApplyResult[] {
  const given: readonly (ApplyResult | undefined)[] = Array.isArray(returned) ? returned : [];
  const results: ApplyResult[] = [];
  let byIndex: Map<unknown, ApplyResult | undefined> | undefined;
  for (const entry of entries) {
    if (entry.kind !== "command" && entry.kind !== "level") continue;
    let result = given[results.length];
    if (result?.index !== entry.index) {
      byIndex ??= new Map(given.map((one) => [one?.index, one]));
      result = byIndex.get(entry.index);
    }
    if (result !== undefined) results.push(checkResult(result));
    else if (entry.kind === "command") results.push(missingResult(entry));
  }
  return results;
}

function checkResult(result: ApplyResult): ApplyResult {
  const { index } = result;
  const replayed = result.replayed === true;
  if (result.ok) {
    const { value = null } = result;
    const problem = findNonJson(value, "result", false);
    if (problem === undefined) return { index, replayed, ok: true, value };
    return resultUnavailable(index, `${problem}, and results must be JSON`);
  }
  const { ok, code, message, applied } = result;
  if (ok === false && ERROR_CODES.includes(code)) {
    const errors = applicationErrorsOf(result);
    const isJson = findNonJson(errors, "result", true) === undefined;
    return {
      index,
      replayed,
      ok,
      code,
      message: String(message),
      ...(applied && { applied }),
      ...(isJson && errors),
    };
  }
  const problem = ok === false ? `${String(code)} is not an error code` : "it has no `ok` field";
  return resultUnavailable(index, problem);
}

function missingResult(entry: Entry): ApplyResult {
  if (decodeEntry(entry) === undefined) return malformedCommand(entry);
  return resultUnavailable(entry.index, "applyBatch() returned none for this entry");
}

/** Builds the error result for a log entry that cannot be decoded as a command. */
export function malformedCommand({ index, payload }: Entry): ApplyResult {
  const { refusal = { code: "INVALID", message: "the command type must be a number" } } =
    decodeEnvelope(payload);
  return { index, replayed: false, ok: false, ...refusal };
}

/**
 * Builds the `COMMIT_UNKNOWN` result of a write that was applied but whose result cannot be
 * returned. The result is never marked `replayed` (served from the idempotency cache), because the
 * client would then assume that an earlier attempt was rejected and send the write again.
 */
export function resultUnavailable(
  index: LogIndex,
  reason: string,
  cached = false,
  appliedAt: number = index,
): ApplyResult {
  const message = `the write was applied at entry ${appliedAt}, but its result cannot be returned: ${reason}`;
  return {
    index,
    replayed: false,
    ok: false,
    code: "COMMIT_UNKNOWN",
    message,
    applied: true,
    ...(cached && { cached }),
  };
}
