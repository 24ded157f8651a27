import { EventEmitter } from "node:events";
import { notReplicable, SqliteError } from "../../errors.ts";
import { DriverConnection } from "../connection.ts";
import { cannotOpen, EXTENSION_HINT } from "../errors.ts";
import type { DriverNode, NodeOf } from "../node.ts";
import { planOf, splitScript } from "../plan.ts";
import type { Steps } from "../protocol.ts";
import { Backup } from "./backup.ts";
import { type Callback, fail, optionalCallback, takeCallback, toDriverError } from "./callbacks.ts";
import { OPEN_FLAGS } from "./constants.ts";
import { HANDLE, Handle, handleOf } from "./handle.ts";
import { prepare } from "./quoted-strings.ts";
import type { Report } from "./scheduler.ts";
import { SINGLE_USE, Statement } from "./statement.ts";

const { OPEN_READWRITE, OPEN_CREATE, OPEN_FULLMUTEX } = OPEN_FLAGS;
const DEFAULT_BUSY_MS = 1_000;

/** The `Database` of the package `sqlite3`, for the replicated file. */
export class ReplicatedDatabase extends EventEmitter {
  /** @param node - rejects if the file cannot be served */
  constructor(
    node: Promise<DriverNode>,
    nodeOf: NodeOf,
    filename: string,
    args: readonly unknown[],
  ) {
    super();
    const hasMode = Number.isInteger(args[0]);
    const mode = hasMode ? Number(args[0]) : OPEN_READWRITE | OPEN_CREATE | OPEN_FULLMUTEX;
    const callback = takeCallback([args[hasMode ? 1 : 0]]);
    const handle = new Handle(this);
    Object.defineProperties(this, {
      filename: { value: filename },
      mode: { value: mode },
      [HANDLE]: { value: handle },
    });
    this.on("removeListener", (event) => {
      if (this.listenerCount(event as string) === 0) handle.events.delete(event);
    });
    const isReadOnly =
      (mode & OPEN_READWRITE) === 0 || /^file:.*[?&](mode=ro|immutable=1)\b/.test(filename);
    const options = {
      mustExist: (mode & OPEN_CREATE) === 0,
      isReadOnly,
      busyMs: DEFAULT_BUSY_MS,
      isBlocking: false,
      hasForeignKeys: false,
    };
    const open = async (): Promise<Report> => {
      handle.opened = await node.then((one) =>
        one.run(DriverConnection.open(one, nodeOf, options)),
      );
      return () =>
        handle.scheduler.open(() => {
          callback?.call(this, null);
          this.emit("open");
        });
    };
    handle.scheduler.run(open, (error) => fail(this, callback, cannotOpen(error)));
  }

  get open(): boolean {
    return handleOf(this).scheduler.phase === "open";
  }

  prepare(sql: unknown, ...args: unknown[]): Statement {
    const statement = new Statement(this, sql, errorsTo(args));
    return args.length > 0 ? statement.bind(...args) : statement;
  }

  run(sql: unknown, ...args: unknown[]): this {
    return runOnce(this, "run", sql, args);
  }

  get(sql: unknown, ...args: unknown[]): this {
    return runOnce(this, "get", sql, args);
  }

  all(sql: unknown, ...args: unknown[]): this {
    return runOnce(this, "all", sql, args);
  }

  each(sql: unknown, ...args: unknown[]): this {
    return runOnce(this, "each", sql, args);
  }

  map(sql: unknown, ...args: unknown[]): this {
    return runOnce(this, "map", sql, args);
  }

  exec(script: unknown, callback?: unknown): this {
    if (typeof script !== "string") throw new TypeError("Argument 0 must be a string");
    return schedule(this, optionalCallback(callback, 1), (handle) =>
      handle.run(runScript(handle, script)),
    );
  }

  wait(callback?: unknown): this {
    return schedule(this, optionalCallback(callback, 0), async () => {});
  }

  close(given?: unknown): this {
    const callback = optionalCallback(given, 0);
    handleOf(this).isClosing = true;
    const report = (error: unknown): void => {
      handleOf(this).isClosing = false;
      if (callback !== undefined) callback.call(this, error);
      else if (error) this.emit("error", error);
      if (!error) this.emit("close");
    };
    return schedule(this, report, async (handle) => {
      if (handle.unfinished > 0)
        throw new SqliteError(
          "SQLITE_BUSY",
          "unable to close due to unfinalized statements or unfinished backups",
        );
      await handle.run(handle.connection.close());
      handle.scheduler.phase = "closed";
    });
  }

  serialize(callback?: unknown): this {
    return withOrder(this, true, optionalCallback(callback, 0));
  }

  parallelize(callback?: unknown): this {
    return withOrder(this, false, optionalCallback(callback, 0));
  }

  configure(...args: unknown[]): this {
    const [option, value] = args;
    if (args.length < 2) throw new TypeError("Expected 2 arguments");
    if (option === "trace" || option === "profile") {
      handleOf(this).events[value ? "add" : "delete"](option);
      return this;
    }
    if (option === "change")
      throw refused('the event "change"', "record the changes with a trigger");
    if (option === "limit")
      throw refused('configure("limit")', "every node uses SQLite's default limits");
    if (option !== "busyTimeout")
      throw new TypeError(`${option} is not a valid configuration option`);
    if (typeof value !== "number") throw new TypeError("Value must be an integer");
    const plan = planOf(`PRAGMA busy_timeout = ${Math.max(value | 0, 0)}`);
    const execution = { plan, values: [], local: undefined, convert: (): void => {} };
    return schedule(
      this,
      undefined,
      (handle) => handle.run(handle.connection.execute(execution)),
      false,
    );
  }

  backup(filename: unknown, ...args: unknown[]): Backup {
    const [source, destination, isToFile, callback] =
      args.length <= 1 ? ["main", "main", true, args[0]] : args;
    return new Backup(this, filename, source, destination, isToFile, callback);
  }

  loadExtension(_file: unknown, callback?: unknown): this {
    return schedule(this, optionalCallback(callback, 1), () => {
      throw notReplicable("loadExtension()", EXTENSION_HINT);
    });
  }

  interrupt(): never {
    if (!this.open) throw new Error("Database is not open");
    if (handleOf(this).isClosing) throw new Error("Database is closing");
    throw refused("interrupt()", "a statement runs to its end");
  }

  override on(event: string | symbol, listener: Callback): this {
    if (event === "change" || event === "trace" || event === "profile") this.configure(event, true);
    return super.on(event, listener);
  }

  override addListener(event: string | symbol, listener: Callback): this {
    return this.on(event, listener);
  }
}

function refused(feature: string, remedy: string): Error {
  return toDriverError(notReplicable(feature, remedy));
}

/** Returns a callback that passes an error of the preparation to the last argument. */
function errorsTo(args: readonly unknown[]): Callback | undefined {
  const last = args.at(-1);
  return typeof last === "function" ? (error) => error && last(error) : undefined;
}

function runOnce<D>(
  database: D,
  method: "run" | "get" | "all" | "each" | "map",
  sql: unknown,
  args: readonly unknown[],
): D {
  new Statement(database, sql, errorsTo(args), SINGLE_USE)[method](...args).finalize();
  return database;
}

function* runScript(handle: Handle, script: string): Steps<void> {
  const { connection, ticket } = handle;
  for (const sql of splitScript(script, connection.isInTransaction)) {
    const prepared = yield* prepare(connection, sql);
    const values = prepared.plan.parameters.names.map(() => null);
    yield* handle.query(prepared, values, "all", ticket);
  }
}

function schedule<D extends EventEmitter>(
  database: D,
  callback: Callback | undefined,
  work: (handle: Handle) => Promise<void>,
  isExclusive = true,
): D {
  const handle = handleOf(database);
  const refuse = (error: unknown): void => fail(database, callback, error);
  const run = async (): Promise<Report> => {
    await work(handle);
    return () => callback?.call(database, null);
  };
  handle.scheduler.admit({ isExclusive, refuse, start: () => handle.scheduler.run(run, refuse) });
  return database;
}

/** Sets the order of the calls that the callback makes; without one, of all later calls. */
function withOrder<D>(database: D, isSerialized: boolean, callback: Callback | undefined): D {
  const { scheduler } = handleOf(database);
  const before = scheduler.isSerialized;
  scheduler.isSerialized = isSerialized;
  if (callback === undefined) return database;
  callback.call(database);
  scheduler.isSerialized = before;
  return database;
}
