import type { Catalog, History, Repository } from "../../../../pkg/backup/index.ts";
import { planRecovery, startOf } from "../../../../pkg/backup/recovery/plan.ts";
import { originOf } from "../../../../pkg/backup/recovery/replay.ts";
import { chooseHistory, firstTransactionAfter } from "../../../../pkg/backup/recovery/target.ts";
import { lastBackdatedTransaction } from "../../../../pkg/backup/recovery/timestamps.ts";
import { sh } from "../../../../pkg/base/shell.ts";
import {
  listTransactions,
  RECORD_KINDS,
  type RecordCounts,
  type TransactionSummary,
  totalOf,
} from "../../../../pkg/database/backup/transactions.ts";
import { EXIT } from "../../../exit-codes.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, table, timeText } from "../../output.ts";
import { commandLog } from "./command-log.ts";
import { type BackupOptions, isGraphModel, withBackup, withTemporaryStore } from "./open-backup.ts";

export interface LogOptions extends BackupOptions {
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly minDeleted?: number | undefined;
  readonly limit: number;
}

/** Lists the latest transactions that match the options, oldest first. */
export function backupLog(options: LogOptions, io: Io): Promise<CommandResult> {
  const { timeline, since, until, minDeleted = 0, limit } = options;
  return withBackup(options, io, async ({ url, repository, catalog }) => {
    const history = chooseHistory(catalog, url, { timeline, atMs: until });
    const { after, upTo } = await rangeOf(history, options, repository);
    const { model } = await repository.readOrigin(startOf(history).name);
    if (!isGraphModel(model)) {
      const query = { ...options, url, history, model, after, upTo };
      const commands = await commandLog(query, repository);
      return withOtherHistories(commands, catalog, history, options);
    }
    const matches = ({ timeMs, deleted }: TransactionSummary) =>
      timeMs >= (since ?? 0) && timeMs <= (until ?? timeMs) && totalOf(deleted) >= minDeleted;
    // Each snapshot starts a replay of its own, so go back only as far as the limit requires.
    const starts = [after, ...history.snapshots.map(({ index }) => index)].filter(
      (index, at) => index < upTo && (at === 0 || index > after),
    );
    let found: TransactionSummary[] = [];
    for (let end = upTo; found.length <= limit && starts.length > 0;) {
      const range = { after: starts.pop() as number, upTo: end, onProgress: io.progress };
      const earlier: TransactionSummary[] = [];
      const onTransaction = (transaction: TransactionSummary) => {
        if (matches(transaction)) earlier.push(transaction);
        if (earlier.length > 2 * (limit + 1)) earlier.splice(0, limit + 1);
      };
      const origin = await originOf(planRecovery(history, range.after), repository);
      await withTemporaryStore(origin, (storage) =>
        listTransactions(history, { ...range, onTransaction }, repository, storage),
      );
      found = [...earlier, ...found];
      end = range.after;
    }
    const isCut = found.length > limit;
    const result = toResult(url, history, found.slice(isCut ? found.length - limit : 0), isCut);
    return withOtherHistories(result, catalog, history, options);
  });
}

/** Positions repeat between histories, so the others of the period are named instead of mixed in. */
function withOtherHistories(
  result: CommandResult,
  { histories }: Catalog,
  searched: History,
  { timeline, since = 0, until = Number.POSITIVE_INFINITY }: LogOptions,
): CommandResult {
  const others = histories.flatMap(({ id, snapshots, segments, end }) => {
    const startMs = (snapshots[0] ?? segments[0] ?? end).timeMs;
    if (timeline !== undefined || id === searched.id || end.timeMs < since || startMs > until)
      return [];
    return [{ timeline: id, from: timeText(startMs), to: timeText(end.timeMs) }];
  });
  const notes = others.map(
    (one) =>
      `not searched: the history from ${one.from} to ${one.to}; repeat with ${sh`--timeline ${one.timeline}`}\n`,
  );
  const start = startOf(searched);
  if (start.index > 0 && since > 0 && since < start.timeMs)
    notes.unshift(`the log of this history begins at ${timeText(start.timeMs)}\n`);
  if (searched.id !== histories[0]?.id)
    notes.unshift(`to restore one of these positions, add ${sh`--timeline ${searched.id}`}\n`);
  return {
    ...result,
    json: { ...Object(result.json), others },
    text: result.text + notes.join(""),
  };
}

async function rangeOf(history: History, { since, until }: LogOptions, repository: Repository) {
  const lastUpTo = async (atMs: number) =>
    ((await firstTransactionAfter(history, atMs, repository)) ?? history.end.index + 1) - 1;
  const after = since === undefined ? startOf(history).index : await lastUpTo(since - 1);
  if (until === undefined) return { after, upTo: history.end.index };
  const upTo = await lastUpTo(until);
  const backdated = await lastBackdatedTransaction(history, upTo, until, repository);
  return { after, upTo: backdated?.position ?? upTo };
}

const SINGULAR = {
  nodes: "node",
  relationships: "relationship",
  rows: "row",
  schema: "definition",
};

function countsText(counts: RecordCounts): string {
  const parts = RECORD_KINDS.filter((kind) => counts[kind] > 0).map(
    (kind) => `${counts[kind]} ${SINGULAR[kind]}${counts[kind] === 1 ? "" : "s"}`,
  );
  return parts.join(", ") || "-";
}

function toResult(
  url: string,
  { id, end }: History,
  found: readonly TransactionSummary[],
  isCut: boolean,
): CommandResult {
  const rows = found.map(({ position, timeMs, created, changed, deleted, countsUnknown }) => [
    String(position),
    timeText(timeMs),
    ...[created, changed, deleted].map((counts) => (countsUnknown ? "?" : countsText(counts))),
  ]);
  const transactions = found.map(({ timeMs, ...rest }) => ({ ...rest, time: timeText(timeMs) }));
  const list = table([["position", "time", "created", "changed", "deleted"], ...rows]);
  const note = isCut ? "earlier transactions are omitted: raise --limit, or pass --until\n" : "";
  const none = `no transaction matches; the backup ends at position ${end.index}, ${timeText(end.timeMs)}\n`;
  return {
    exit: EXIT.ok,
    json: { url, timeline: id, transactions, more: isCut },
    text: found.length === 0 && !isCut ? none : list + note,
  };
}
