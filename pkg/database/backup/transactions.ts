import type { History } from "../../backup/catalog.ts";
import { commandOf } from "../../backup/entry-codec.ts";
import { planRecovery } from "../../backup/recovery/plan.ts";
import { replay } from "../../backup/recovery/replay.ts";
import type { Repository } from "../../backup/repository.ts";
import { CommandType } from "../../replication/command.ts";
import { decodeEnvelope } from "../../replication/command-envelope.ts";
import type { Entry } from "../../replication/ports/index.ts";
import type { Effect, SqliteStorage } from "../../storage/index.ts";
import { RowCounter, type RowCounts } from "../../storage/sqlite/tables/row-counter.ts";
import { decodeRows } from "../../storage/tables/row-command.ts";

/** `schema` counts indexes, constraints, tables, views and sequences. */
export const RECORD_KINDS = ["nodes", "relationships", "rows", "schema"] as const;
export type RecordCounts = Record<(typeof RECORD_KINDS)[number], number>;

/** One committed transaction that changed something. */
export interface TransactionSummary {
  readonly position: number;
  /** The wall clock of the node that received it. */
  readonly timeMs: number;
  readonly requestId: string;
  readonly created: RecordCounts;
  readonly changed: RecordCounts;
  readonly deleted: RecordCounts;
  /** Set for a merge from another region that was too large for the change stream to describe. */
  countsUnknown?: true;
}

export interface TransactionRange {
  /** Transactions after this position are listed, up to and including `upTo`. */
  readonly after: number;
  readonly upTo: number;
  readonly onTransaction: (transaction: TransactionSummary) => void;
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** The keyspace of SQL definitions. The keyspaces of tables also start with `t`. */
const DEFINITIONS = "tables";
const CHANGES_PER_PAGE = 1_000;

/**
 * Reports what each transaction in a range did, in log order. A command does not say that itself:
 * it may have been rejected or repeated, and `DETACH DELETE` names no relationships. The log is
 * therefore replayed into `storage`, which must be empty.
 */
export async function listTransactions(
  history: History,
  range: TransactionRange,
  repository: Repository,
  storage: SqliteStorage,
): Promise<void> {
  const summarizer = new Summarizer(storage, range.onTransaction);
  const apply = async (entries: readonly Entry[]) => {
    const skipped = entries.filter(({ index }) => index <= range.after);
    if (skipped.length > 0) await storage.applyBatch(skipped);
    await summarizer.apply(entries.slice(skipped.length));
  };
  try {
    const plan = planRecovery(history, range.upTo, range.after);
    await replay(plan, repository, storage, { apply, onProgress: range.onProgress });
  } finally {
    summarizer.close();
  }
}

const noRecords = (): RecordCounts => ({ nodes: 0, relationships: 0, rows: 0, schema: 0 });

export const totalOf = (counts: RecordCounts): number =>
  RECORD_KINDS.reduce((sum, kind) => sum + counts[kind], 0);

class Summarizer {
  readonly #storage: SqliteStorage;
  readonly #report: TransactionRange["onTransaction"];
  #rows: RowCounter | undefined;

  constructor(storage: SqliteStorage, report: TransactionRange["onTransaction"]) {
    this.#storage = storage;
    this.#report = report;
  }

  async apply(entries: readonly Entry[]): Promise<void> {
    const [storage, first] = [this.#storage, entries[0]];
    if (first === undefined) return;
    const before = await storage.getWALPosition();
    const summaries = new Map<number, TransactionSummary>();
    for (const entry of entries) {
      const command = commandOf(entry);
      const envelope = command && decodeEnvelope(command);
      const rows = envelope?.type === CommandType.rows ? await this.#countRows(envelope.data) : [];
      const [result] = await storage.applyBatch([entry]);
      if (envelope === undefined || !result?.ok || result.replayed) continue;
      const summary: TransactionSummary = {
        position: entry.index,
        timeMs: envelope.timestampMs,
        requestId: envelope.requestId,
        created: noRecords(),
        changed: noRecords(),
        deleted: noRecords(),
      };
      for (const [space, counts] of rows) addRows(summary, space, counts);
      if (envelope.type === CommandType.users)
        summary.changed.schema += (result.value as { readonly updates: number }).updates;
      summaries.set(entry.index, summary);
    }
    // A bare index would be rejected as ambiguous if the store was once restored or has forked.
    const positionOf = (index: number) => entries[index - first.index] ?? before;
    for (let after: number = before.index; ;) {
      const changes = await storage.changes(positionOf(after), CHANGES_PER_PAGE);
      for (const { index, effects } of changes) {
        const summary = summaries.get(index);
        if (summary !== undefined) for (const effect of effects) addEffect(summary, effect);
        after = index;
      }
      if (changes.length === 0) break;
    }
    for (const one of summaries.values()) {
      const total = totalOf(one.created) + totalOf(one.changed) + totalOf(one.deleted);
      if (total > 0 || one.countsUnknown) this.#report(one);
    }
  }

  async #countRows(data: Buffer): Promise<Iterable<readonly [string, RowCounts]>> {
    let command: ReturnType<typeof decodeRows>;
    try {
      command = decodeRows(data);
    } catch {
      // The store rejects a malformed command too.
      return [];
    }
    await this.#storage.committed(await this.#storage.getWALPosition());
    this.#rows ??= new RowCounter(this.#storage.path);
    return this.#rows.count(command);
  }

  close(): void {
    this.#rows?.close();
  }
}

function addRows(summary: TransactionSummary, space: string, counts: RowCounts): void {
  if (!space.startsWith("t")) return;
  const kind = space === DEFINITIONS ? "schema" : "rows";
  for (const verb of ["created", "changed", "deleted"] as const)
    summary[verb][kind] += counts[verb];
}

function addEffect(summary: TransactionSummary, effect: Effect | { kind: "omitted" }): void {
  const { created, changed, deleted } = summary;
  if (effect.kind === "node_put") (effect.created ? created : changed).nodes += 1;
  else if (effect.kind === "edge_put") (effect.created ? created : changed).relationships += 1;
  else if (effect.kind === "node_deleted") deleted.nodes += 1;
  else if (effect.kind === "edge_deleted") deleted.relationships += 1;
  else if (effect.kind === "index_created" || effect.kind === "schema_created") created.schema += 1;
  else if (effect.kind === "index_dropped" || effect.kind === "schema_dropped") deleted.schema += 1;
  else if (effect.kind === "omitted") summary.countsUnknown = true;
}
