import { EventEmitter } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import type { MessagePort } from "node:worker_threads";
import { crc32 } from "node:zlib";
import Database from "better-sqlite3";
import type { Position } from "../../../pkg/base/index.ts";
import type { Entry, StateMachine } from "../../../pkg/replication/ports/index.ts";
import { VERIFY_LIMITS } from "../../../pkg/replication/verification/core/limits.ts";
import { delay, silentLogger } from "../../../pkg/runtime/index.ts";
import type { SimSystem } from "../../../pkg/simulation/sim-machine.ts";
import { ApplyTimer } from "../../../pkg/sqlite/replica/apply-timer.ts";
import { ReaderPool } from "../../../pkg/sqlite/session/reader-pool.ts";
import { stringify } from "../../../pkg/sqlite/values.ts";
import { Executor } from "../../../pkg/sqlite/writer/executor.ts";
import { gateHandlers } from "../../../pkg/sqlite/writer/gate-handlers.ts";
import { localHandlers } from "../../../pkg/sqlite/writer/local-transactions.ts";
import { Writer } from "../../../pkg/sqlite/writer/writer.ts";
import {
  type CallPort,
  connectCalls,
  type Handlers,
  serveCalls,
} from "../../../pkg/threads/thread-calls.ts";
import { contentOf } from "../../support/sqlite/workload.ts";

/** A statement that takes this much virtual time, whenever a writer executes it. */
export const taking = (ms: number, sql: string): string => `${sql} /* takes ${ms} */`;

/** The real writer on a real file. A queue in virtual time stands for its thread. */
export class SimWriter implements StateMachine {
  readonly file: string;
  readonly system: SimSystem;
  readonly gatePort: MessagePort;
  readonly calls;
  restores = 0;
  readonly readers: ReaderPool;
  readonly applyTimer: ApplyTimer;
  readonly writer: Writer;
  #last: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(file: string, system: SimSystem) {
    this.file = file;
    this.system = system;
    const callbacks = {
      logger: silentLogger,
      callFunction: unsupported,
      withoutReaders: (replace) => {
        this.readers.closeAll();
        replace();
      },
      onModified: unsupported,
    };
    this.writer = new Writer({ ...system, file, newestVersion: 1, callbacks });
    this.applyTimer = new ApplyTimer(system.clock);
    this.readers = new ReaderPool(file);
    this.gatePort = this.#serve(gateHandlers(this.writer)) as MessagePort;
    this.calls = connectCalls(this.#serve(localHandlers(() => this.writer)));
  }

  get statements() {
    return this.writer.statements;
  }

  applyBatch = (entries: readonly Entry[]) =>
    this.applyTimer.measure(this.#inThread(() => this.writer.applyBatch(entries, () => {})));
  format = () => this.writer.status().format;
  lastTimestampMs = () => this.writer.status().timestampMs;
  getWALPosition = () => this.writer.status().position;
  durablePosition = this.getWALPosition;
  flush = this.getWALPosition;

  snapshot() {
    const position = this.getWALPosition();
    const reader = new Database(this.file, { readonly: true });
    const bytes = reader.serialize();
    reader.close();
    async function* chunks() {
      yield bytes;
    }
    return { position, sizeBytes: bytes.length, chunks, close: async () => {} };
  }

  async restore(chunks: AsyncIterable<Uint8Array>, expected?: Position) {
    const received = `${this.file}.received`;
    writeFileSync(received, "");
    for await (const chunk of chunks) appendFileSync(received, chunk);
    this.restores += 1;
    return this.#inThread(() => this.writer.restore(received, expected).position);
  }

  digest() {
    const shards = new Array(VERIFY_LIMITS.shards).fill(crc32(stringify(contentOf(this.file))));
    return { position: this.getWALPosition(), shards };
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.readers.closeAll();
    this.writer.close();
  }

  #serve(handlers: Handlers): CallPort {
    const [other, own] = channel();
    const queued = Object.entries(handlers).map(([name, handler]) => [
      name,
      (...args: unknown[]) => this.#inThread(() => Reflect.apply(handler, undefined, args)),
    ]);
    serveCalls(own, Object.fromEntries(queued));
    return other;
  }

  #inThread<T>(work: () => T): Promise<T> {
    const { timers, random } = this.system;
    const result = this.#last.then(async () => {
      await delay(timers, random.below(3));
      const { run } = Executor.prototype;
      const before = this.statements.value;
      const { statements } = this;
      let ms = 0;
      let serving = 0;
      Executor.prototype.run = function (info, ...rest) {
        ms += Number(/takes (\d+)/.exec(info.sql)?.[1] ?? 0);
        serving = Number(statements.isServing);
        return run.call(this, info, ...rest);
      };
      try {
        return work();
      } finally {
        Executor.prototype.run = run;
        // The statement still counts as running.
        const running = Number(ms > 0 && this.statements.value !== before);
        this.statements.memory[0] -= running;
        this.statements.memory[2] += serving;
        if (ms > 0) await delay(timers, ms);
        this.statements.memory[0] += running;
        this.statements.memory[2] -= serving;
      }
    });
    this.#last = result.catch(() => {});
    return result;
  }
}

function channel(): CallPort[] {
  const ends = [new EventEmitter(), new EventEmitter()];
  return ends.map((end, at) => ({
    on: (event, listener) => end.on(event, listener),
    postMessage: (message) => void ends[1 - at].emit("message", message),
    close() {},
  }));
}

function unsupported(): never {
  throw new Error("the simulated writer has no functions or other programs");
}
