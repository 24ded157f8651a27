import { invariant } from "../../base/index.ts";
import { problemIf } from "../../replication/catalogue.ts";
import { startCountdown } from "../../replication/client/countdown.ts";
import { FloorGate } from "../../replication/client/floor-gate.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import { lacksWrite } from "../../replication/client/pending-writes.ts";
import { reportStateProblems } from "../../replication/client/state-problems.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Health } from "../../replication/health-types.ts";
import { READ_OPTIONS, WRITE_OPTIONS } from "../../replication/options/call-options.ts";
import type { HealthProblem } from "../../replication/problem.ts";
import type { ApplyOptions, ReadLevel } from "../../replication/replicator.ts";
import type { Random, RuntimeDeps } from "../../runtime/index.ts";
import { BaseNode, type Fence } from "../../state-machine/node-handle.ts";
import type { CommandOptions } from "../../state-machine/replicated-state-machine.ts";
import { Watchers } from "../../state-machine/watchers.ts";
import { Importer } from "../adoption/importer.ts";
import {
  CONNECTION_OPTIONS,
  checkStatements,
  EXECUTE_OPTIONS,
  QUERY_OPTIONS,
} from "../api/arguments.ts";
import type {
  ConnectionOptions,
  ListenerConnection,
  TransactionConnection,
} from "../api/connection.ts";
import type { CheckedDefinition } from "../api/definition.ts";
import type {
  ExecuteOptions,
  ExecuteResult,
  InteractiveTransaction,
  InteractiveWrites,
  QueryOptions,
  SqliteHandle,
  SqlStatement,
  WriteReceipt,
} from "../api/types.ts";
import { invalid } from "../errors.ts";
import { libraryVersion } from "../file/connection.ts";
import type { FlagChanges } from "../format/client-flags.ts";
import {
  type CommandBody,
  commandHeader,
  type PackedResult,
  SEED_BYTES,
  unpackResult,
} from "../format/command.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { SqliteMachine } from "../replica/machine.ts";
import { closedError } from "../replica/thread.ts";
import { ReplicatedConnection } from "../session/connection.ts";
import type { ConnectionDeps, WithReaders } from "../session/deps.ts";
import { runTransaction, TRANSACTION_OPTIONS } from "../session/interactive.ts";
import { LocalWriter } from "../session/local-writer.ts";
import { OuterWrites } from "../session/outer-writes.ts";
import type { Readers } from "../session/readers.ts";
import { Sender } from "../session/sender.ts";
import { checkLasting, classifyWrite } from "../sql/classify.ts";
import { copyParams, type SqlParams } from "../values.ts";
import { changeCodec } from "./changes.ts";
import { ReaderPermit, type ReadPass } from "./reader-permit.ts";
import { Setup, type SetupDeps } from "./setup.ts";

export interface SqliteNodeDeps extends RuntimeDeps, Pick<SetupDeps, "hasBackup"> {
  readonly replicator: AnyReplicator;
  readonly machine: SqliteMachine;
  readonly definition: CheckedDefinition;
  readonly readLevel: ReadLevel;
  readonly hasLagLimit: boolean;
  readonly commitTimeoutMs: number;
  readonly random: Random;
}

export type TransactionBody<T> = string | ((tx: InteractiveTransaction) => T | PromiseLike<T>);

export class SqliteNode extends BaseNode<InteractiveWrites> implements SqliteHandle {
  readonly path: string;
  readonly importer: Importer;
  readonly #deps: SqliteNodeDeps;
  readonly floor: FloorGate;
  readonly #sender: Sender;
  readonly #setup: Setup;
  readonly #connectionDeps: ConnectionDeps;
  readonly #watchers: Watchers;
  readonly #outerWrites: OuterWrites;
  readonly #ready = Promise.withResolvers<void>();
  /** Calls that wait for the setup, in call order. Undefined once it has succeeded. */
  #waiting: Set<() => void> | undefined = new Set();
  #setupError: Error | undefined;
  #isServing = true;
  #permit: ReaderPermit | undefined;
  /** Defined until the start has ended, which may be after `openSqlite` has returned. */
  #starting: Promise<void> | undefined;

  constructor(deps: SqliteNodeDeps) {
    super(deps);
    const { replicator, machine } = deps;
    const header = commandHeader(deps.random.bytes(SEED_BYTES), libraryVersion());
    this.path = machine.file;
    this.#deps = deps;
    this.floor = new FloorGate({ ...deps, format: () => machine.format() });
    this.#sender = new Sender(replicator, header);
    this.#outerWrites = new OuterWrites(deps.timers);
    this.importer = new Importer({ ...deps, floor: this.floor, sender: this.#sender });
    this.#setup = new Setup({ ...deps, sender: this.#sender });
    this.#watchers = new Watchers(replicator, machine.feed, deps.logger, deps.timers);
    this.#connectionDeps = {
      ...deps,
      sender: this.#sender,
      feed: machine.feed,
      localWriter: new LocalWriter({
        ...deps,
        calls: machine.writerCalls,
        statements: machine.statements,
        position: () => machine.getWALPosition(),
        isTrusted: () => this.#isServing && machine.defect === undefined,
      }),
      applyingMs: () => machine.applyingMs,
      withReaders: (options, read) => this.#afterBarrier(options, () => read(machine.readers)),
      beforeWrite: (options) => this.#afterSetup(options, () => this.floor.pass(options)),
    };
    reportStateProblems(replicator, () => this.#problems());
    replicator.onEvent((event) => {
      if (event.kind === "state") this.#isServing = event.state === "ready";
      this.#publishApplied();
    });
  }

  /** Returns early if a replayed function needs the rest of the program; see `AwaitProgram`. */
  async start(): Promise<void> {
    const { machine, timers, logger } = this.#deps;
    const isNeeded = Promise.withResolvers<void>();
    let initialized: PromiseWithResolvers<void> | undefined = Promise.withResolvers<void>();
    machine.bind(this.#deps, () => {
      isNeeded.resolve();
      return initialized?.promise;
    });
    this.#starting = this.#startAndSetUp().finally(() => {
      this.#starting = undefined;
    });
    await Promise.race([this.#starting, isNeeded.promise]).finally(() =>
      timers.soon(() => {
        initialized?.resolve();
        initialized = undefined;
      }),
    );
    this.#ready.promise.catch(({ code, message }: ReplicationError) => {
      if (code === "CLOSED" || code === "SHUTTING_DOWN") return;
      this.close().catch(() => {});
      logger.log("error", "sqlite_setup_failed", `[sqlite] This node stops: ${message}`);
    });
  }

  /** Waits for the setup unless there is no leader, because the caller may start the other nodes next. */
  async #startAndSetUp(): Promise<void> {
    const prepared = this.replicator.start().then(() => this.#setup.prepare());
    void this.#runSetup(prepared);
    await Promise.race([prepared, this.#ready.promise]);
    const leaderless = Promise.withResolvers<void>();
    const check = (): void => {
      if (this.replicator.leaderId() === null || this.#setup.lacksPeers) leaderless.resolve();
      else cancel = this.#deps.timers.after(SQLITE_LIMITS.openWaitMs, check);
    };
    let cancel = this.#deps.timers.after(SQLITE_LIMITS.openWaitMs, check);
    await Promise.race([this.#ready.promise, leaderless.promise]).finally(() => cancel());
  }

  get version(): number {
    return this.#deps.machine.format().version;
  }

  /** Resolves when the adoption and the migrations are applied, even if the node has no leader. */
  get setUp(): Promise<void> {
    return this.#ready.promise;
  }

  override pendingSetup(): string | undefined {
    if (this.#setupError !== undefined) throw this.#setupError;
    return this.#waiting && this.#notReady().message;
  }

  async query<R>(sql: string, params?: SqlParams, given?: QueryOptions): Promise<R[]> {
    const { machine, logger } = this.#deps;
    const { rowMode, ...options } = QUERY_OPTIONS.check(given, logger);
    const asArrays = rowMode === "array";
    if (this.#waiting !== undefined || !this.#isLocal(options) || machine.replacing) {
      const copied = copyParams(params);
      return this.#afterBarrier(options, () => machine.reader.query(sql, copied, asArrays) as R[]);
    }
    return machine.reader.query(sql, params, asArrays) as R[];
  }

  /** Lets another thread query the file after `passBarrier`. `onRecall` must tell it to stop. */
  shareFile(onRecall: () => void): void {
    const { machine, timers } = this.#deps;
    const permit = new ReaderPermit();
    this.#permit = permit;
    machine.recallReaders.add(() => permit.recall(timers, onRecall));
    machine.feed.listeners.add(() => this.#publishApplied());
  }

  passBarrier(options: QueryOptions, needsMemory: boolean): Promise<ReadPass> {
    const { machine, clock } = this.#deps;
    return this.#afterBarrier(options, () => {
      if (machine.feed.isClosed) throw closedError();
      const permit = this.#permit;
      const lease = this.replicator.readLease;
      invariant(permit !== undefined && lease !== undefined, "the file must be shared and open");
      this.#publishApplied();
      permit.issue();
      const memory = needsMemory ? { permit: permit.memory, lease: lease.memory } : undefined;
      return { memory, lent: lease.lend(clock.monotonicMs()) };
    });
  }

  /** See `Adoption.beforeOpen`. Call after the setup. */
  beforeOpen(mayCreate: boolean): Promise<boolean> {
    return this.#setup.adoption.beforeOpen(mayCreate);
  }

  /** Whether a read at the default level needs no barrier now. */
  get readsLocally(): boolean {
    return this.#isLocal({});
  }

  #publishApplied(): void {
    const { machine, hasLagLimit } = this.#deps;
    this.#permit?.publishApplied(
      this.#isServing && !hasLagLimit ? machine.getWALPosition().index : undefined,
    );
  }

  async execute<R>(
    sql: string,
    params?: SqlParams,
    options?: ExecuteOptions,
  ): Promise<ExecuteResult<R>> {
    return (await this.batch<R>([{ sql, params }], options))[0] as ExecuteResult<R>;
  }

  async batch<R>(
    statements: readonly (SqlStatement | string)[],
    given?: ExecuteOptions,
  ): Promise<ExecuteResult<R>[]> {
    const { rowMode, ...options } = EXECUTE_OPTIONS.check(given, this.#deps.logger);
    const asArrays = rowMode === "array";
    const checked = checkStatements(statements);
    if (checked.length === 1) for (const [sql] of checked) checkLasting(classifyWrite(sql));
    const receipt = await this.#write<PackedResult[]>(["sql", checked], options);
    const { index, term, durability, replayed } = receipt;
    return receipt.result.map((packed) => {
      const { changes, lastInsertRowid, rows } = unpackResult<R>(packed, asArrays);
      return { changes, lastInsertRowid, rows, index, term, durability, replayed };
    });
  }

  connect(given?: ConnectionOptions): TransactionConnection {
    const { logger } = this.#deps;
    const { isReadOnly, read, write } = CONNECTION_OPTIONS.check(given, logger);
    return new ReplicatedConnection(this.#connectionDeps, {
      isReadOnly,
      read: READ_OPTIONS.check(read, logger),
      write: WRITE_OPTIONS.check(write, logger),
    });
  }

  /** What the drivers need to open connections of their own. */
  get connectionDeps(): ConnectionDeps {
    return this.#connectionDeps;
  }

  protected writeClientFlags(changes: FlagChanges): Promise<WriteReceipt> {
    return this.#write(["flags", changes], {});
  }

  /** Runs queries on `readers` after their barrier. One that a snapshot interrupts runs again. */
  protected readsOn(readers: Readers): WithReaders {
    const { machine } = this.#deps;
    const withReaders: WithReaders = (level, read) =>
      this.#afterBarrier(level, () => {
        if (machine.feed.isClosed) throw closedError();
        return read(readers).catch((error: unknown) => {
          if (machine.replacing === undefined) throw error;
          return withReaders(level, read);
        });
      });
    return withReaders;
  }

  connectOn(readers: Readers, options: ConnectionOptions): ListenerConnection {
    return this.connectWith(this.readsOn(readers), options);
  }

  protected connectWith(withReaders: WithReaders, options: ConnectionOptions): ListenerConnection {
    return new ReplicatedConnection({ ...this.#connectionDeps, withReaders }, options);
  }

  async transaction<T>(
    name: TransactionBody<T>,
    args?: unknown,
    given?: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: T }> {
    if (typeof name === "function")
      return runTransaction(
        this,
        this.#outerWrites,
        name,
        TRANSACTION_OPTIONS.check(args ?? given, this.#deps.logger),
      );
    const options = WRITE_OPTIONS.check(given, this.#deps.logger);
    if (typeof name !== "string" || !Object.hasOwn(this.#deps.definition.transactions, name)) {
      throw invalid(
        `${String(name)} is not defined: pass a callback, or the name of a function in the option "transactions"`,
      );
    }
    return this.#write(["call", name, args], options);
  }

  readonly watch: SqliteHandle["watch"] = (options = {}) =>
    this.#watchers.open(options, changeCodec(this.#deps.machine));

  protected leaderWrites(fence: Fence): InteractiveWrites {
    return fencedWrites(this, fence);
  }

  override async health(): Promise<Health> {
    await this.#starting;
    return this.replicator.health();
  }

  #problems(): readonly HealthProblem[] {
    const pending = this.#waiting && (this.#setupError ?? this.#notReady()).message;
    return [
      ...problemIf("setup_pending", pending),
      ...problemIf("sqlite_file_modified", this.#deps.machine.defect),
      ...this.#setup.adoption.problems(),
    ];
  }

  override close(): Promise<void> {
    // A replicator whose start has failed leaves the state machine open.
    return super.close().finally(() => this.#setupError && this.#deps.machine.close());
  }

  async #afterBarrier<T>(options: QueryOptions, read: () => T | Promise<T>): Promise<T> {
    const { machine } = this.#deps;
    if (this.#waiting !== undefined || !this.#isLocal(options) || machine.replacing)
      await this.#afterSetup(options, (left) => this.replicator.read(left));
    while (machine.replacing !== undefined) await machine.replacing;
    return read();
  }

  /** True if the read needs no round trip to the replication thread. */
  #isLocal({ level, after, maxLagEntries }: QueryOptions): boolean {
    const { readLevel, hasLagLimit, machine } = this.#deps;
    const effective = level ?? readLevel;
    if (effective !== "ONE" && effective !== "LOCAL_ONE") return false;
    if (after !== undefined || maxLagEntries !== undefined || hasLagLimit) return false;
    return (
      this.#isServing && !lacksWrite(machine.getWALPosition(), this.replicator.lastAcknowledged)
    );
  }

  #write<T>(
    body: CommandBody,
    options: CommandOptions,
  ): Promise<WriteReceipt & { readonly result: T }> {
    const data = this.#sender.encode(body);
    const send = (left: CommandOptions) => this.#sender.send<T>(data, left);
    return this.#outerWrites.write(options, () =>
      this.#afterSetup(options, (left) =>
        this.floor.isOpen ? send(left) : this.floor.pass(left).then(() => send(left)),
      ),
    );
  }

  async #runSetup(prepared: Promise<void>): Promise<void> {
    const waiting = this.#waiting ?? [];
    try {
      await prepared;
      await this.#setup.run();
      this.#waiting = undefined;
      this.#ready.resolve();
    } catch (error) {
      this.#setupError = error as Error;
      this.#ready.reject(error);
    }
    for (const resume of waiting) resume();
  }

  #afterSetup<O extends ApplyOptions, T>(options: O, call: (left: O) => Promise<T>): Promise<T> {
    const waiting = this.#waiting;
    if (waiting === undefined) return call(options);
    if (this.#setupError !== undefined) return Promise.reject(this.#setupError);
    if (waiting.size >= SQLITE_LIMITS.waitingCallsMax) return Promise.reject(this.#notReady());
    const left = startCountdown(options, this.#deps.clock);
    return new Promise((resolve, reject) => {
      const resume = (): void => {
        cancel();
        waiting.delete(resume);
        options.signal?.removeEventListener("abort", resume);
        if (this.#waiting === undefined) resolve(call(left?.() ?? options));
        else reject(this.#setupError ?? this.#notReady());
      };
      const { timers, commitTimeoutMs } = this.#deps;
      const expire = (): void => {
        if (options.timeoutMs || this.#starting === undefined) resume();
        else cancel = timers.after(commitTimeoutMs, expire);
      };
      let cancel = timers.after(options.timeoutMs || commitTimeoutMs, expire);
      options.signal?.addEventListener("abort", resume);
      waiting.add(resume);
    });
  }

  #notReady(): ReplicationError {
    const message = `no statement runs until the database is set up: ${this.#setup.reason}`;
    return new ReplicationError("NO_LEADER", message, {
      hint: "start the other nodes, and await ready()",
    });
  }
}

export function fencedWrites(
  node: Pick<SqliteNode, keyof InteractiveWrites>,
  fence: Fence,
): InteractiveWrites {
  return {
    execute: async (sql, params, given) => node.execute(sql, params, fence(EXECUTE_OPTIONS, given)),
    batch: async (statements, given) => node.batch(statements, fence(EXECUTE_OPTIONS, given)),
    transaction: async <T>(name: TransactionBody<T>, args?: unknown, given?: CommandOptions) =>
      typeof name === "function"
        ? node.transaction(name, fence(TRANSACTION_OPTIONS, args ?? given))
        : node.transaction<T>(name, args, fence(WRITE_OPTIONS, given)),
  };
}
