import type { QueryMemory } from "../../../base/index.ts";
import type { Clock, Random } from "../../../runtime/index.ts";
import {
  type ConnectionBudgets,
  withConnectionMemory,
} from "../../../storage/sqlite/connection-memory.ts";
import { SqlReader } from "../../../storage/sqlite/tables/sql-reader.ts";
import {
  aggregateFunctions,
  CATALOG_COLUMNS_MAX,
  type Catalog,
  type Cell,
  canonicalSetting,
  type FunctionContext,
  functionLibrary,
  parseQuantity,
  positionAfter,
  propertyFunctions,
  SqlError,
  StatementMemory,
  TABLE_FUNCTIONS,
  valueAt,
} from "../../sql/index.ts";
import type { CallReplay } from "./call-replay.ts";
import type { Catalogs, KnownCatalog } from "./catalogs.ts";
import { type ChosenRows, rowLockFunctions } from "./chosen-rows.ts";
import { canceled } from "./errors.ts";
import type { Notices } from "./notices.ts";
import type { Numbers } from "./numbers.ts";
import type { SettingChange, SqlEnvironment } from "./protocol.ts";
import type { ResourceGuard } from "./resource-guard.ts";
import {
  parseSettings,
  resetValueOf,
  type SessionSettings,
  withSetting,
} from "./session-settings.ts";

export interface SqlHostParts {
  readonly path: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Omitted for an inline host, whose plans are bounded. */
  readonly memory?: QueryMemory | undefined;
  /** Omitted if the node has no memory budget. */
  readonly connections?: ConnectionBudgets | undefined;
  readonly guard?: ResourceGuard | undefined;
  /**
   * Called at each cancellation check. It may run other calls of the host before it returns.
   * @param chars - the size of the table row that was read, if any
   */
  readonly checkpoint?: ((chars?: number) => void) | undefined;
  /** The host runs on the calling thread: it knows no graph labels, and takes only bounded plans. */
  readonly isInline?: boolean | undefined;
}

/** The side effects of one execution of a statement that writes or locks. */
export interface WriteEffects {
  readonly numbers: Numbers;
  readonly notices: Notices;
  readonly chosen: ChosenRows;
}

const MICROS = 1_000n;
/** The size of a `Buffer` object. */
const MESSAGE_BYTES = 128;

/** A SQLite connection with its read snapshot, and the state of the statement that runs on it. */
export class View {
  readonly reader: SqlReader;
  readonly context: FunctionContext;
  /** Of the call in progress; the host releases it when the call returns. */
  readonly memory: StatementMemory;
  /** Its statements have bounded plans, and so small results. */
  readonly isInline: boolean;
  readonly #catalogs: Catalogs;
  readonly #checkpoint: SqlHostParts["checkpoint"];
  readonly #guard: ResourceGuard | undefined;
  #enteredMs = 0;
  #known: KnownCatalog | undefined;
  /** What `#known` was derived from. */
  #lastLook:
    | { readonly known: KnownCatalog; readonly settings: SessionSettings; readonly user: string }
    | undefined;
  #environment: SqlEnvironment | undefined;
  #cancel: Int32Array | undefined;
  #settings: SessionSettings | undefined;
  /** Calls of `set_config`; undefined while they cannot be passed on to the session. */
  #settingChanges: SettingChange[] | undefined;
  /** Counts the transaction and the open cursors that use the snapshot. */
  users = 1;
  /** The log index of the snapshot. */
  snapshot = 0;
  /** Defined while a statement that writes or locks is running. */
  effects: WriteEffects | undefined;
  /** Defined while the running statement can still be executed again. */
  replay: CallReplay | undefined;

  constructor(parts: SqlHostParts, catalogs: Catalogs) {
    const { path, random, checkpoint, isInline = false } = parts;
    this.memory = new StatementMemory(parts.memory);
    this.isInline = isInline;
    this.#catalogs = catalogs;
    this.#checkpoint = checkpoint;
    this.#guard = parts.guard;
    this.context = this.#newContext(random, parts.clock, parts.connections !== undefined);
    const tables = { ...TABLE_FUNCTIONS, catalog: this.#catalogTable() };
    const extensions = {
      functions: [
        ...functionLibrary(this.context, propertyFunctions()),
        ...rowLockFunctions(() => this.effects?.chosen),
      ],
      aggregates: aggregateFunctions(this.memory),
      tables,
      watch: this.watch,
    };
    this.reader = withConnectionMemory(
      parts.connections,
      (memory) => new SqlReader(path, extensions, memory),
    );
  }

  readonly watch = (chars?: number): void => {
    this.#checkCanceled();
    this.memory.nextRow();
    this.#guard?.check(this.#enteredMs);
    this.#checkpoint?.(chars);
  };

  /** Counts an encoded row that stays buffered. */
  holdMessage(message: Buffer): Buffer {
    this.memory.hold(MESSAGE_BYTES + message.length);
    return message;
  }

  #checkCanceled(): void {
    const flag = this.#cancel === undefined ? 0 : Atomics.load(this.#cancel, 0);
    if (flag !== 0) throw canceled(flag);
  }

  /** Opens the newest snapshot. The transaction's uncommitted rows stay visible. */
  renew(): void {
    this.reader.rest();
    this.snapshot = this.reader.begin().index;
  }

  enter(environment: SqlEnvironment, cancel: Int32Array): void {
    this.#environment = environment;
    this.#cancel = cancel;
    this.#enteredMs = this.#guard?.nowMs() ?? 0;
    this.effects = undefined;
    this.replay = undefined;
    this.#checkCanceled();
  }

  #effectsOf(name: string): WriteEffects {
    if (this.effects !== undefined) return this.effects;
    throw new SqlError("0A000", `${name} in a cursor, a view or COPY: not supported`, {
      hint: "call it in a SELECT",
    });
  }

  #replayOf(what: string): CallReplay {
    if (this.replay !== undefined) return this.replay;
    throw new SqlError("0A000", `${what} after the first rows were sent: not supported`, {
      hint: "name it in a SELECT, outside any view or cursor",
    });
  }

  /** The current catalog. Functions use the last result, because the connection is busy then. */
  look(): KnownCatalog {
    const known = this.#catalogs.of(this.reader);
    const { user } = this.#now();
    const settings = this.#settingsNow();
    const last = this.#lastLook;
    if (last?.known === known && last.settings === settings && last.user === user)
      return this.#known as KnownCatalog;
    this.#lastLook = { known, settings, user };
    const names = settings.searchPath.map((name) => (name === "$user" ? user : name));
    const catalog = known.catalog.withSearchPath(names);
    const stamp = `${known.stamp} ${JSON.stringify(catalog.searchPath)} ${settings.style.key}`;
    this.#known = { ...known, catalog, stamp };
    return this.#known;
  }

  /** Runs `read` with `set_config` allowed. The list that it is given grows with each call. */
  withSettingChanges<T>(read: (changes: readonly SettingChange[]) => T): T {
    const changes: SettingChange[] = [];
    this.#settingChanges = changes;
    try {
      return read(changes);
    } finally {
      this.#settingChanges = undefined;
      // The session validates the changes, and sends the result with its next statement.
      if (changes.length > 0) this.#settings = undefined;
    }
  }

  #setConfig(name: string, given: string | null, isLocal: boolean): string {
    const settings = this.#settingsNow();
    const key = name.toLowerCase();
    const current = settings.map.get(key);
    const value = canonicalSetting(name, given, current ?? "") ?? resetValueOf(settings, key);
    if (this.#settingChanges !== undefined) {
      this.#settingChanges.push({ name, value: given, isLocal });
      this.#settings = withSetting(settings, key, value);
    } else if (current !== value)
      throw new SqlError(
        "0A000",
        "set_config in a statement that writes or returns many rows: not supported",
        {
          hint: "call it in a SELECT of its own",
        },
      );
    return value;
  }

  #changedLockTimeoutMs(): number | undefined {
    if (!this.#settingChanges?.some(({ name }) => name.toLowerCase() === "lock_timeout"))
      return undefined;
    return parseQuantity(this.#settingsNow().map.get("lock_timeout") ?? "0", "ms");
  }

  get #catalog(): Catalog {
    return (this.#known ?? this.look()).catalog;
  }

  #settingsNow(): SessionSettings {
    const { settings: text } = this.#now();
    if (this.#settings?.text === text) return this.#settings;
    this.#settings = parseSettings(text);
    return this.#settings;
  }

  #now(): SqlEnvironment {
    return this.#environment as SqlEnvironment;
  }

  #newContext(random: Random, clock: Clock, metersConcatenation: boolean): FunctionContext {
    const view = this;
    return {
      memory: this.memory,
      metersConcatenation,
      get now() {
        return BigInt(view.#now().nowMs) * MICROS;
      },
      get statementStart() {
        return BigInt(view.#now().statementMs ?? view.#now().nowMs) * MICROS;
      },
      clock: () => BigInt(clock.wallMs()) * MICROS,
      get style() {
        return view.#settingsNow().style;
      },
      get user() {
        return view.#now().user;
      },
      get database() {
        return view.#now().database;
      },
      get processId() {
        return view.#now().processId;
      },
      get startedMicros() {
        return BigInt(view.#now().startedMs) * MICROS;
      },
      get isReplica() {
        return view.#now().isReplica;
      },
      get role() {
        return view.#now().role ?? "read";
      },
      get socket() {
        return view.#now().socket;
      },
      get channels() {
        return view.#now().channels ?? [];
      },
      get settings() {
        return view.#settingsNow().map;
      },
      get encoding() {
        return view.#settingsNow().encoding;
      },
      get searchPath() {
        return view.#catalog.searchPath;
      },
      setConfig: (name, value, isLocal) => view.#setConfig(name, value, isLocal),
      ...this.#catalogCallbacks(),
      notify: (channel, payload) =>
        view.#effectsOf("pg_notify").notices.add(channel, payload, view.#now().processId),
      watch: (chars) => view.watch(chars),
      callSession: (call) =>
        view
          .#replayOf("an advisory lock or backend function")
          .call(call, view.#changedLockTimeoutMs()),
      activity: () => view.#replayOf("reading pg_stat_activity").activity(),
      random: () => random.below(2 ** 32) / 2 ** 32,
      uuid: () => uuidOf(random.bytes(16)),
    };
  }

  #catalogCallbacks() {
    return {
      nameOf: (type, oid) => this.#catalog.nameOf(type, oid),
      oidOf: (type, name) => this.#catalog.oidOf(type, name),
      describe: (reference) => this.#catalog.describe(reference),
      viewDefinition: (oid) => this.#catalog.viewDefinition(oid),
      objectDefinition: (oid, column) => this.#catalog.objectDefinition(oid, column),
      comment: (oid, column, catalog) => this.#catalog.comment(oid, column, catalog),
      sequenceOfColumn: (table, column) => this.#catalog.sequenceOfColumn(table, column),
      lastValue: (id, data) => this.#catalog.lastValue(id, data),
      setval: (name, value, isCalled) => {
        const sequence = this.#catalog.sequenceOf(name);
        const next = positionAfter(sequence, value, isCalled);
        this.#effectsOf("setval").numbers.restart(sequence.counter, { next, isCalled });
      },
      nextval: (name) => {
        const sequence = this.#catalog.sequenceOf(name);
        return valueAt(sequence, this.#effectsOf("nextval").numbers.draw(sequence.counter));
      },
    } satisfies Partial<FunctionContext>;
  }

  #catalogTable() {
    const view = this;
    return {
      columns: Array.from({ length: CATALOG_COLUMNS_MAX }, (_, at) => `c${at + 1}`),
      parameters: ["relation"],
      *rows(relation: Cell): Iterable<readonly Cell[]> {
        const { database, user } = view.#now();
        const source = { database, user, settings: view.#settingsNow().map };
        for (const row of view.#catalog.rows(relation as string, source))
          yield [...row, ...Array(CATALOG_COLUMNS_MAX - row.length).fill(null)];
      },
    };
  }
}

function uuidOf(bytes: Uint8Array): string {
  const hex = Buffer.from(bytes).toString("hex");
  const variant = "89ab"[(bytes[8] as number) & 3];
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20)}`;
}
