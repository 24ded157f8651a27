import { crc32 } from "node:zlib";
import { ReplicationError } from "../../replication/errors.ts";
import { KEY_REUSED } from "../../state-machine/idempotency-cache.ts";
import { fromRejection, invalid, SqliteError, toRejection } from "../errors.ts";
import { ownTimeZone } from "../file/time-zone.ts";
import type { Batch } from "../format/batch.ts";
import type { BatchOutcome, CommandBody, PackedResult } from "../format/command.ts";
import type { ConnectionState } from "../format/execution.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import { classify, type StatementInfo } from "../sql/classify.ts";
import { type SqlParams, stringify } from "../values.ts";
import { parseControl } from "./control.ts";

/** The operations of a connection that has no open transaction. */
export interface BatchDeps {
  readonly hasRequestId: boolean;
  state(): ConnectionState;
  concernsTemporaries(info: StatementInfo): boolean;
  rewriteRead(info: StatementInfo): StatementInfo;
  send(body: CommandBody): Promise<unknown>;
  /** @returns true if the request id has been applied */
  begin(): Promise<boolean>;
  execute(sql: string, params: SqlParams): Promise<PackedResult>;
  /** @returns the result of the first commit with the request id */
  commit(result: unknown): Promise<unknown>;
}

type Statements = Batch["statements"];

/** Sends a batch as one command if possible. The caller rolls back a transaction that stays open. */
export async function executeBatch(deps: BatchDeps, statements: Statements): Promise<BatchOutcome> {
  const checksum = deps.hasRequestId ? crc32(stringify(statements)) : 0;
  const verified = (outcome: unknown): BatchOutcome => {
    if (!Array.isArray(outcome) || outcome[0] !== checksum) throw fromRejection(KEY_REUSED);
    return outcome as unknown as BatchOutcome;
  };
  const rewritten = forLeader(deps, statements);
  try {
    const zone = ownTimeZone();
    const batch = rewritten && { statements: rewritten, state: deps.state(), checksum, zone };
    if (batch) return verified(await deps.send(["commit", null, batch]));
  } catch (error) {
    // The command had no effect: it or its results were too large, or a
    // deferred foreign key failed the commit, whose rejection lacks the results of the statements.
    const isTooLarge = error instanceof ReplicationError && error.code === "TOO_LARGE";
    if (!isTooLarge && !(error instanceof SqliteError)) throw error;
  }
  const isDuplicate = await deps.begin();
  return verified(await (isDuplicate ? deps.commit(null) : inSteps(deps, statements, checksum)));
}

/** @returns undefined if the connection must execute or reject one of the statements itself */
function forLeader(deps: BatchDeps, statements: Statements): Statements | undefined {
  try {
    if (statements.some(([sql]) => parseControl(sql) !== undefined)) return undefined;
    const rewritten: Statements[number][] = [];
    for (const [sql, params] of statements) {
      const info = classify(sql);
      if (deps.concernsTemporaries(info)) return undefined;
      rewritten.push([(info.isReadOnly ? deps.rewriteRead(info) : info).sql, params]);
    }
    return rewritten;
  } catch {
    return undefined;
  }
}

async function inSteps(
  deps: BatchDeps,
  statements: Statements,
  checksum: number,
): Promise<BatchOutcome> {
  const results: PackedResult[] = [];
  try {
    for (const [sql, params] of statements) {
      const kind = parseControl(sql)?.kind;
      if (kind === "commit" || kind === "rollback")
        throw invalid(
          `the batch was rolled back: it is one transaction, and cannot contain ${sql}`,
        );
      results.push(await deps.execute(sql, params));
    }
    const isCached =
      deps.hasRequestId && stringify(results).length <= SQLITE_LIMITS.batchResultCharsMax;
    await deps.commit([checksum, deps.state(), isCached ? results : null] satisfies BatchOutcome);
    return [checksum, deps.state(), results];
  } catch (error) {
    const hasFailed = results.length < statements.length || error instanceof SqliteError;
    const failure = hasFailed ? toRejection(error) : undefined;
    if (failure === undefined) throw error;
    return [checksum, deps.state(), results, failure];
  }
}
