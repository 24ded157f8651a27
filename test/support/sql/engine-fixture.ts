import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RowSource } from "../../../pkg/database/sql/dml/write-set.ts";
import {
  type ActivityRow,
  aggregateFunctions,
  Catalog,
  type Cell,
  type Command,
  type DdlCommand,
  DEFAULT_STYLE,
  decodeDefinition,
  executeDdl,
  executeDml,
  type FunctionContext,
  functionLibrary,
  graphViews,
  type PreparedDml,
  type PreparedQuery,
  parameterTypes,
  parseStatements,
  prepareDml,
  prepareQuery,
  propertyFunctions,
  type SessionCall,
  StatementMemory,
  TABLE_FUNCTIONS,
  TABLES,
  tableRelation,
  UTF8,
  viewRelation,
  type WriteSet,
  WriteSetBuilder,
} from "../../../pkg/database/sql/index.ts";
import type { ApplyResult } from "../../../pkg/replication/ports/index.ts";
import { LEVEL_NEWEST } from "../../../pkg/storage/apply/format-level.ts";
import {
  encodeRows,
  openSqliteStorage,
  SqlReader,
  STORAGE_LIMITS,
} from "../../../pkg/storage/index.ts";
import { Entries } from "../../contract/entries.ts";

type Parameters = Readonly<Record<string, Cell>>;
type Storage = Awaited<ReturnType<typeof openSqliteStorage>>;

/** What a statement returned or wrote, or the error that ended it. */
export interface Outcome {
  readonly rows: readonly (readonly Cell[])[];
  readonly writeSet: WriteSet;
  readonly error?: unknown;
}

/** The SQL engine on a real store. The test takes the place of the session. */
export class EngineFixture {
  /** Called at each cancellation point. */
  watch: () => void = () => {};
  /** The session calls so far. Each returns true. */
  readonly calls: SessionCall[] = [];
  activity: readonly ActivityRow[] = [];
  readonly source: RowSource;
  readonly #folder: string;
  readonly #storage: Storage;
  readonly #log = new Entries();
  readonly #reader: SqlReader;
  readonly #context: FunctionContext;
  readonly #memory = new StatementMemory();
  #names = 0;

  static async open(): Promise<EngineFixture> {
    const folder = mkdtempSync(join(tmpdir(), "sql-engine-"));
    const path = join(folder, "graph.db");
    return new EngineFixture(folder, await openSqliteStorage({ path, threads: "single" }));
  }

  private constructor(folder: string, storage: Storage) {
    this.#folder = folder;
    this.#storage = storage;
    storage.applyBatch([this.#log.level(LEVEL_NEWEST)]);
    const watch = () => this.watch();
    // The statements under test use no other part of the context.
    const context: Partial<FunctionContext> = {
      encoding: UTF8,
      style: DEFAULT_STYLE,
      memory: this.#memory,
      user: "ann",
      database: "nornic",
      watch,
      activity: () => this.activity,
      callSession: (call) => {
        this.calls.push(call);
        return call.kind === "blocking-pids" ? "[3,4]" : 1n;
      },
    };
    this.#context = context as FunctionContext;
    this.#reader = new SqlReader(storage.path, {
      functions: functionLibrary(this.#context, propertyFunctions()),
      aggregates: aggregateFunctions(this.#memory),
      tables: TABLE_FUNCTIONS,
      watch,
    });
    this.#reader.begin();
    this.source = sourceOf(this.#reader);
  }

  get #tables() {
    return [...this.source.rows(TABLES)].map(([, data, version]) =>
      decodeDefinition(data, version),
    );
  }

  catalog(): Catalog {
    const { spaces } = this.#reader.rows;
    const relations = this.#tables.map((table) =>
      table.view === undefined
        ? tableRelation(table, spaces.has(table.keyspace))
        : viewRelation(table),
    );
    return Catalog.of([...relations, ...graphViews([])], {
      schemas: [],
      sequences: [],
      counters: { exists: false, isChanged: false },
    });
  }

  /** Replaces a table's or unique index's generated keyspace name with its SQL name. */
  nameOf(space: string): string {
    const named = this.#tables.flatMap((table) => [
      table,
      ...table.unique,
      ...(table.foreign ?? []),
    ]);
    return named.find(({ keyspace }) => keyspace === space)?.name ?? space;
  }

  /** @returns undefined for DDL */
  prepare(text: string): PreparedQuery | PreparedDml | undefined {
    const command = commandOf(text);
    const options = { relations: this.catalog(), text: this.#context, types: [] };
    const { kind } = command;
    const isDml = kind === "insert" || kind === "update" || kind === "delete";
    return isDml ? prepareDml(command, options) : prepareQuery(command, options);
  }

  /** Executes a statement without committing it. */
  execute(statement: string | PreparedQuery | PreparedDml, parameters: Parameters = {}): Outcome {
    const { source } = this;
    const changes = new WriteSetBuilder(source, this.#memory, STORAGE_LIMITS);
    const newName = (kind = "") => `${kind}${String(++this.#names).padStart(8, "0")}`;
    const shared = { source, changes, tables: this.#tables, text: this.#context };
    try {
      const prepared = typeof statement === "string" ? this.prepare(statement) : statement;
      let rows: Outcome["rows"] = [];
      if (prepared === undefined) {
        const { context } = parameterTypes({ text: this.#context, types: [] });
        const ddl = { relations: this.catalog(), schemas: [], context, newKeyspace: newName };
        executeDdl(commandOf(statement as string) as DdlCommand, { ...shared, ...ddl });
      } else if ("write" in prepared)
        rows = executeDml(prepared.write, { ...shared, parameters, newKey: newName }).rows.map(
          (row) => [row],
        );
      else rows = [...source.query(prepared.sql, parameters)];
      return { rows, writeSet: changes.result() };
    } catch (error) {
      return { rows: [], writeSet: changes.result(), error };
    }
  }

  /** Executes and commits statements, and returns the rows of the last one, with `|` between fields. */
  run(...texts: readonly string[]): readonly string[] {
    let rows: readonly string[] = [];
    for (const text of texts) {
      const outcome = this.execute(text);
      if (outcome.error !== undefined) throw outcome.error;
      if (!this.commit(outcome.writeSet)) throw new Error(`the commit was refused: ${text}`);
      rows = outcome.rows.map((row) => row.map((cell) => cell ?? "NULL").join("|"));
    }
    return rows;
  }

  /** Keeps a write set as uncommitted rows, which later statements see. */
  keep({ rows, drop }: WriteSet): void {
    this.#reader.rows.keep(rows, { guards: [], drop });
  }

  /** @returns whether the write set's guards held */
  commit({ rows, versionGuards, rangeGuards, drop }: WriteSet): boolean {
    if (rows.length === 0) return true;
    const steps = [...versionGuards, ...rows].map(({ version, ...row }) => ({
      ...row,
      if: { version },
    }));
    const entry = this.#log.plain(encodeRows({ rows: [...rangeGuards, ...steps], drop }));
    this.#reader.end();
    const [result] = this.#storage.applyBatch([entry]) as readonly ApplyResult[];
    this.#reader.begin();
    return result?.ok === true;
  }

  async close(): Promise<void> {
    this.#reader.close();
    await this.#storage.close();
    rmSync(this.#folder, { recursive: true });
  }
}

export const commandOf = (text: string): Command => parseStatements(text)[0]?.command as Command;

const sourceOf = (reader: SqlReader): RowSource => ({
  *query(sql, parameters) {
    const rows = reader.query(sql, parameters as Parameters);
    try {
      for (let row = rows.next(); row !== undefined; row = rows.next()) yield row;
    } finally {
      rows.close();
    }
  },
  row: (space, key) => reader.rows.row(space, key),
  rows: (space) => reader.rows.rows(space),
  under: (space, prefix) => reader.rows.under(space, prefix),
  many: (space, prefix) => reader.rows.many(space, prefix),
});

/** Returns a seeded function that picks one of its arguments. */
export function seededChoice(seed: number): <T>(...items: readonly T[]) => T {
  let state = seed;
  return <T>(...items: readonly T[]): T => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return items[Math.floor((state / 2 ** 32) * items.length)] as T;
  };
}
