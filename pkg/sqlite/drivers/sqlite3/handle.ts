import type { EventEmitter } from "node:events";
import { invariant } from "../../../base/index.ts";
import { systemClock, systemTimers } from "../../../runtime/node/time.ts";
import type { Statement } from "../../file/connection.ts";
import type { Row, SqlParam } from "../../values.ts";
import type { DriverConnection } from "../connection.ts";
import type { Steps } from "../protocol.ts";
import { expandedSql } from "../scratch.ts";
import { nativeArguments, objectsOf } from "../values.ts";
import { isRewritten, originalName, type Prepared } from "./quoted-strings.ts";
import { Scheduler } from "./scheduler.ts";

/** The property of a database that holds its `Handle`. */
export const HANDLE = Symbol("replicated database");

/** The state that a database shares with its statements and backups. */
export class Handle {
  readonly database: EventEmitter;
  readonly scheduler = new Scheduler();
  /** The statements and backups that prevent `close()`. */
  unfinished = 0;
  /** Which of the events `trace` and `profile` are turned on. */
  readonly events = new Set<unknown>();
  isClosing = false;
  opened: DriverConnection | undefined;

  constructor(database: EventEmitter) {
    this.database = database;
  }

  get connection(): DriverConnection {
    invariant(this.opened !== undefined, "no call is admitted before the database is open");
    return this.opened;
  }

  /** See `ReplicaFile.ticket`. */
  get ticket(): number {
    return this.opened?.node.file.ticket ?? Number.POSITIVE_INFINITY;
  }

  run<T>(steps: Steps<T>): Promise<T> {
    return this.connection.node.run(steps);
  }

  /** @param wanted - a read stops after the `first` row */
  *query(
    prepared: Prepared,
    values: readonly SqlParam[],
    wanted: "first" | "all",
    ticket: number,
  ): Steps<Row[]> {
    const { plan } = prepared;
    const read = (): Row[] => {
      const statement = this.#local(prepared);
      const args = nativeArguments(plan.parameters, values);
      return (
        wanted === "all" ? statement.all(...args) : [statement.get(...args)].filter(Boolean)
      ) as Row[];
    };
    // better-sqlite3 cannot bind different values to `:a` and `$a`.
    const names = [...plan.parameters.indexes.keys()];
    const local =
      new Set(names.map((name) => name.slice(1))).size === names.length ? read : undefined;
    const startMs = systemClock.monotonicMs();
    this.#emit("trace", () => [expandedSql(plan, values)]);
    const rows = yield* this.connection.execute({
      plan,
      values,
      ticket,
      rowsMax: wanted === "first" ? 1 : undefined,
      local,
      convert: (result) => objectsOf(result, false),
    });
    this.#emit("profile", () => [plan.sql, Math.round(systemClock.monotonicMs() - startMs)]);
    if (!isRewritten(prepared)) return rows;
    return rows.map((row) =>
      Object.fromEntries(
        Object.entries(row).map(([name, value]) => [originalName(name, prepared), value]),
      ),
    );
  }

  #local({ plan, compiled }: Prepared): Statement {
    const { reader } = this.connection;
    const isValid = plan.isReusable && (compiled as Statement).database === reader.connection;
    return isValid ? (compiled as Statement) : reader.prepare(plan.localSql as string);
  }

  #emit(event: string, build: () => unknown[]): void {
    if (!this.events.has(event)) return;
    const args = build();
    systemTimers.soon(() => this.database.emit(event, ...args));
  }
}

export function handleOf(database: unknown): Handle {
  const handle: Handle | undefined = Object(database)[HANDLE];
  if (handle === undefined) throw new TypeError("Database object expected");
  return handle;
}
