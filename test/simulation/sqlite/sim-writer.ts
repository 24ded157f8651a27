import { EventEmitter } from "node:events";
import type { MessagePort } from "node:worker_threads";
import { crc32 } from "node:zlib";
import type { Entry, StateMachine } from "../../../pkg/replication/ports/index.js";
import { VERIFY_LIMITS } from "../../../pkg/replication/verification/core/limits.js";
import { delay, silentLogger } from "../../../pkg/runtime/index.js";
import type { SimSystem } from "../../../pkg/simulation/sim-machine.js";
import { ApplyTimer } from "../../../pkg/sqlite/apply-timer.js";
import { gateHandlers } from "../../../pkg/sqlite/handlers.js";
import { ReaderPool } from "../../../pkg/sqlite/session/reader-pool.js";
import { stringify } from "../../../pkg/sqlite/values.js";
import { Executor } from "../../../pkg/sqlite/writer/executor.js";
import { Writer } from "../../../pkg/sqlite/writer/writer.js";
import { type CallPort, serveCalls } from "../../../pkg/threads/thread-calls.js";
import { contentOf } from "../../support/sqlite/workload.js";

/** A statement that takes this much virtual time, whenever a writer executes it. */
export const taking = (ms: number, sql: string): string => `${sql} /* takes ${ms} */`;

/** The real writer on a real file. A queue in virtual time stands for its thread. */
export class SimWriter implements StateMachine {
  readonly gatePort: MessagePort;
  readonly readers: ReaderPool;
  readonly applyTimer: ApplyTimer;
  readonly #writer: Writer;
  #last: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  constructor(
    readonly file: string,
    readonly system: SimSystem,
  ) {
    const callbacks = {
      logger: silentLogger,
      callFunction: unsupported,
      withoutReaders: unsupported,
      onModified: unsupported,
    };
    this.#writer = new Writer({ ...system, file, newestVersion: 1, callbacks });
    this.applyTimer = new ApplyTimer(system.clock);
    this.readers = new ReaderPool(file);
    const [gate, own] = channel();
    const handlers = Object.entries(gateHandlers(this.#writer)).map(([name, handler]) => [
      name,
      (...args: unknown[]) => this.#inThread(() => Reflect.apply(handler, undefined, args)),
    ]);
    serveCalls(own, Object.fromEntries(handlers));
    this.gatePort = gate as MessagePort;
  }

  applyBatch = (entries: readonly Entry[]) =>
    this.applyTimer.measure(this.#inThread(() => this.#writer.applyBatch(entries, () => {})));
  format = () => this.#writer.status().format;
  lastTimestampMs = () => this.#writer.status().timestampMs;
  getWALPosition = () => this.#writer.status().position;
  durablePosition = this.getWALPosition;
  flush = this.getWALPosition;
  snapshot = unsupported;
  restore = unsupported;

  digest() {
    const shards = new Array(VERIFY_LIMITS.shards).fill(crc32(stringify(contentOf(this.file))));
    return { position: this.getWALPosition(), shards };
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.readers.closeAll();
    this.#writer.close();
  }

  #inThread<T>(work: () => T): Promise<T> {
    const { timers, random } = this.system;
    const result = this.#last.then(async () => {
      await delay(timers, random.below(3));
      const { run } = Executor.prototype;
      let ms = 0;
      Executor.prototype.run = function (info, ...rest) {
        ms += Number(/takes (\d+)/.exec(info.sql)?.[1] ?? 0);
        return run.call(this, info, ...rest);
      };
      try {
        return work();
      } finally {
        Executor.prototype.run = run;
        if (ms > 0) await delay(timers, ms);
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
  throw new Error("the simulated writer has no functions, snapshots or other programs");
}
