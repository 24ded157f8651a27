import { crc32 } from "node:zlib";
import type { SqlClient } from "../database.ts";
import { type DatabaseError, inputError, isRefusal, TransferError } from "../errors.ts";
import {
  type Checkpoint,
  changedInputError,
  concurrentImportError,
  resumeWarning,
  START,
  undoneImportError,
} from "../import/checkpoint.ts";
import type { ImportRun } from "../import/import-run.ts";
import { TRANSFER_LIMITS } from "../limits.ts";
import { ExpectedRows } from "./expected-rows.ts";
import { SqlProgress } from "./sql-progress.ts";
import { isGenerated, type RowUnit, type SqlUnit } from "./sql-unit.ts";
import { upsertRows } from "./table-key.ts";

const SESSION_STATEMENT =
  /^((SET|RESET)\s(?!\s*(LOCAL|TRANSACTION|CONSTRAINTS)\b)|SELECT (pg_catalog\.)?set_config\()/i;
const DML = /^(INSERT|UPDATE|DELETE)\s/i;
const DDL = /^(CREATE|ALTER|DROP|COMMENT)\s/i;
/** Refusals that are not the fault of a statement or row: missing privileges, and full disks. */
const FATAL_STATES = /^(28|42501|53|XX)/;

const isSetting = (unit: SqlUnit) =>
  unit.kind === "statement" && unit.transaction === undefined && SESSION_STATEMENT.test(unit.text);

const after = ({ done, checksum }: Checkpoint, unit: SqlUnit): Checkpoint => ({
  done: done + 1,
  checksum: isGenerated(unit) ? checksum : crc32(unit.text, checksum),
});

/**
 * Executes statements and copies rows, in transactions that also advance a checkpoint. Each unit
 * therefore takes effect once, however often the client or the leader is killed.
 */
export class SqlLoader {
  readonly #run: ImportRun;
  readonly #file: string;
  readonly #progress: SqlProgress;
  /** Repeated on each new connection. */
  readonly #settings = new Set<string>();
  #client: SqlClient | undefined;
  #stored = START;
  /** What the interrupted import has written, until that has been verified. */
  #expected: ExpectedRows | undefined;
  /** Set once the transaction of a dry run has begun. */
  #isRehearsing = false;

  constructor(run: ImportRun, file: string, key: string) {
    this.#run = run;
    this.#file = file;
    this.#progress = new SqlProgress(key);
  }

  /** Runs idempotent work, on a new connection after a failure. */
  use<T>(work: (client: SqlClient) => Promise<T>): Promise<T> {
    return this.#run.retry(async () => {
      try {
        return await work(this.#client ?? (await this.#connect()));
      } catch (error) {
        if (!isRefusal(error)) await this.close();
        throw error;
      }
    });
  }

  async close(): Promise<void> {
    const client = this.#client;
    this.#client = undefined;
    await client?.close();
  }

  /** The checkpoint of an interrupted import, if it is to be resumed. */
  async interrupted(): Promise<Checkpoint | undefined> {
    if (this.#run.options.restart) return undefined;
    const stored = await this.use((client) => this.#progress.read(client));
    return stored?.done === 0 ? undefined : stored;
  }

  async load(units: Iterable<SqlUnit>, resumed: Checkpoint | undefined): Promise<void> {
    const run = this.#run;
    const { dryRun } = run.options;
    this.#stored = resumed ?? START;
    if (resumed !== undefined) run.warn(resumeWarning(resumed));
    if (resumed !== undefined && !run.options.resume) this.#expected = new ExpectedRows();
    if (dryRun) await this.use((client) => client.query("BEGIN"));
    else if (resumed === undefined) {
      await this.use((client) => this.#progress.drop(client));
      await this.use((client) => this.#progress.create(client));
    }
    this.#isRehearsing = dryRun === true;
    try {
      for (const batch of inBatches(this.#remaining(units))) {
        if (!batch.some(isSetting)) await this.#verifyResumed();
        await this.#apply(batch);
        await run.advance(batch.length);
      }
      await this.#verifyResumed();
    } catch (error) {
      if (!dryRun && this.#stored.done === 0 && this.#client !== undefined)
        await this.#progress.drop(this.#client).catch(() => {});
      throw error;
    }
    await this.use<unknown>((client) =>
      dryRun ? client.query("ROLLBACK") : this.#progress.drop(client),
    );
  }

  /** Runs after the script's settings, which decide what the names of its tables mean. */
  async #verifyResumed(): Promise<void> {
    const expected = this.#expected;
    this.#expected = undefined;
    const { skipBadRows = false } = this.#run.options;
    const table =
      expected && (await this.use((client) => expected.findMissing(client, skipBadRows)));
    if (table !== undefined)
      throw undoneImportError(this.#file, this.#stored, `the table ${table}`);
  }

  /** Skips the units before the checkpoint, except for the settings. */
  *#remaining(units: Iterable<SqlUnit>): Generator<SqlUnit> {
    const stored = this.#stored;
    let at = START;
    for (const unit of units) {
      if (this.#expected && (at.done < stored.done || isSetting(unit))) this.#expected.add(unit);
      if (at.done === stored.done || isSetting(unit)) yield unit;
      else {
        if (!isGenerated(unit)) this.#run.records.skipped += 1;
        at = after(at, unit);
        if (at.done === stored.done && at.checksum !== stored.checksum) break;
      }
    }
    if (at.done !== stored.done || at.checksum !== stored.checksum)
      throw changedInputError(this.#file, stored);
  }

  async #connect(): Promise<SqlClient> {
    if (this.#isRehearsing)
      throw new TransferError("UNREACHABLE", "the dry run lost its transaction", "run it again");
    const client = await this.#run.database.connectSql();
    this.#client = client;
    for (const text of this.#settings) await client.query(text);
    return client;
  }

  /** Splits a refused batch until the unit that causes the refusal is alone. */
  async #apply(units: readonly SqlUnit[]): Promise<void> {
    const [first] = units;
    if (first === undefined) return;
    if (first.kind === "bad") return this.#reject(units, first, first.reason);
    let matched = 0;
    try {
      if (isSetting(first)) await this.#set(first.text);
      else matched = await this.#commit(units, units);
    } catch (error) {
      if (!isRefusal(error) || FATAL_STATES.test(error.code)) throw error;
      const row = Number(/^COPY .*?, line (\d+)/.exec(error.context)?.[1]);
      if (units.length === 1 || first.transaction !== undefined)
        return this.#reject(units, first, reasonOf(error));
      const cuts = row <= units.length ? [row - 1, row] : [0, units.length >> 1];
      for (const part of [units.slice(0, cuts[0]), units.slice(...cuts), units.slice(cuts[1])])
        await this.#apply(part);
      return;
    }
    for (const { kind } of units.filter((unit) => !isGenerated(unit))) {
      this.#run[kind === "row" ? "rows" : "statements"] += 1;
      this.#run.records[kind === "row" ? "created" : "executed"] += 1;
    }
    this.#run.records.created -= matched;
    this.#run.records.matched += matched;
  }

  async #set(text: string): Promise<void> {
    await this.use<unknown>((client) =>
      this.#run.options.dryRun ? inSavepoint(client, true, [text]) : client.query(text),
    );
    this.#settings.delete(text);
    this.#settings.add(text);
  }

  async #reject(units: readonly SqlUnit[], { file, line }: SqlUnit, reason: string) {
    this.#run.addBadRow({ file, line, reason }, units.filter((unit) => !isGenerated(unit)).length);
    this.#run.stopAtBadRows();
    if (!units.some(isSetting)) await this.#commit(units, []);
  }

  /** Moves the checkpoint past `units`, and executes `executed` in the same transaction. */
  async #commit(units: readonly SqlUnit[], executed: readonly SqlUnit[]): Promise<number> {
    const from = this.#stored;
    const to = units.reduce(after, from);
    let matched = 0;
    await this.use(async (client) => {
      if (this.#run.options.dryRun) {
        matched = await rehearse(client, executed);
        return;
      }
      await client.query("BEGIN");
      try {
        // After a commit with an unknown outcome, this waits for that transaction's lock.
        if (await this.#progress.advance(client, from, to))
          matched = await execute(client, commands(executed));
        else if ((await this.#progress.read(client))?.done !== to.done)
          throw concurrentImportError(this.#file);
        await client.query("COMMIT");
      } catch (error) {
        if (isRefusal(error)) await client.query("ROLLBACK");
        else this.#run.mayHaveWritten = true;
        throw error;
      }
      this.#run.mayHaveWritten = true;
    });
    this.#stored = to;
    return matched;
  }
}

function reasonOf({ message, context }: DatabaseError): string {
  const column = /, line \d+, (column .*?):/.exec(context)?.[1];
  return column === undefined ? message : `${column}: ${message}`;
}

type Command = string | [RowUnit, ...RowUnit[]];

function commands(units: readonly SqlUnit[]): readonly Command[] {
  const all: Command[] = [];
  for (const unit of units) {
    const last = all.at(-1);
    if (unit.kind !== "row") {
      // The statement may end in a line comment.
      if (typeof last === "string") all[all.length - 1] = `${last}\n;${unit.text}`;
      else all.push(unit.text);
    } else if (typeof last === "object" && last[0].copy === unit.copy) last.push(unit);
    else all.push([unit]);
  }
  return all;
}

/** @returns the number of rows that were matched by their key */
async function execute(client: SqlClient, all: readonly Command[]): Promise<number> {
  let matched = 0;
  for (const command of all)
    if (typeof command === "string") await client.query(command);
    else if (command[0].keyed)
      matched += await upsertRows(
        client,
        command[0].keyed.upsert,
        command.map(({ keyed }) => keyed?.values ?? []),
      );
    else await client.query(command[0].copy, `${command.map(({ text }) => text).join("\n")}\n`);
  return matched;
}

/**
 * A dry run is one transaction, which keeps the definitions and rolls back each batch of rows. It
 * cannot check foreign keys for that reason, and it omits queries, since `setval` is not undone.
 */
async function rehearse(client: SqlClient, units: readonly SqlUnit[]): Promise<number> {
  const definitions = units.filter(({ kind, text }) => kind === "statement" && DDL.test(text));
  const data = units.filter(({ kind, text }) => kind === "row" || DML.test(text));
  if (definitions.length > 0) await inSavepoint(client, true, commands(definitions));
  try {
    if (data.length > 0) return await inSavepoint(client, false, commands(data));
  } catch (error) {
    if (!isRefusal(error) || error.code !== "23503") throw error;
  }
  return 0;
}

async function inSavepoint(client: SqlClient, keeps: boolean, all: readonly Command[]) {
  const undo = "ROLLBACK TO rehearsal; RELEASE rehearsal";
  await client.query("SAVEPOINT rehearsal");
  let matched: number;
  try {
    matched = await execute(client, all);
  } catch (error) {
    if (isRefusal(error)) await client.query(undo);
    throw error;
  }
  await client.query(keeps ? "RELEASE rehearsal" : undo);
  return matched;
}

/** Rows of one table and DML statements are batched; any other statement has its own transaction. */
function* inBatches(units: Iterable<SqlUnit>): Generator<readonly SqlUnit[]> {
  let batch: SqlUnit[] = [];
  let chars = 0;
  for (const unit of units) {
    const [first] = batch;
    chars += unit.text.length;
    if (first !== undefined && !canJoin(first, unit, batch.length, chars)) {
      yield batch;
      batch = [];
      chars = unit.text.length;
    }
    batch.push(unit);
    if (chars > TRANSFER_LIMITS.recordCharsMax) {
      const message = `the transaction on line ${first?.line ?? unit.line} is too large`;
      throw inputError(unit.file, message, "remove its BEGIN and COMMIT, or split it");
    }
  }
  if (batch.length > 0) yield batch;
}

function canJoin(first: SqlUnit, next: SqlUnit, count: number, chars: number): boolean {
  if (first.transaction !== undefined || next.transaction !== undefined)
    return first.transaction === next.transaction;
  if (chars > TRANSFER_LIMITS.batchChars) return false;
  if (first.kind === "row")
    return (
      next.kind === "row" &&
      next.copy === first.copy &&
      count < TRANSFER_LIMITS[first.keyed ? "batchEntities" : "batchRows"]
    );
  const isDml = ({ kind, text }: SqlUnit) => kind === "statement" && DML.test(text);
  return count < TRANSFER_LIMITS.groupStatements && isDml(first) && isDml(next);
}
