import type { Client } from "../admin/listeners/access.ts";
import type { Cancel } from "../runtime/index.ts";
import { invalid } from "../sqlite/errors.ts";
import { admitSql } from "./admission.ts";
import { wholeTransactionAt } from "./batch-plan.ts";
import type { HranaContext } from "./context.ts";
import { discardedStateError, discardedStateOf } from "./discarded-state.ts";
import { Allocation } from "./memory.ts";
import {
  asInteger,
  decodeBatch,
  decodeRequest,
  type Fields,
  type StreamRequest,
} from "./requests.ts";
import { pragmaNotRecorded } from "./responses.ts";
import type { SocketSender } from "./socket-sender.ts";
import { StoredSql } from "./stored-sql.ts";
import { Stream } from "./stream.ts";
import { openCursor, respond } from "./stream-requests.ts";

/** An id stays in use even if its stream or cursor failed to open. */
const ID_BYTES = 256;

interface Slot {
  readonly stream: Promise<Stream>;
  /** Settles after the last queued request. */
  tail: Promise<unknown>;
  /** The requests with statements that it has received. */
  requests: number;
  /** Its `close_stream` has been received. */
  isClosing: boolean;
  cancelExpiry?: Cancel;
  cursorId?: number | undefined;
}

interface Cursor {
  readonly slot: Slot;
  readonly entries: Promise<Iterator<string, void>>;
  readonly memory: Allocation;
}

/** The streams, cursors and stored SQL of one WebSocket. Each stream runs its requests in order. */
export class SocketStreams {
  readonly #context: HranaContext;
  readonly #client: Client;
  readonly #sender: SocketSender;
  readonly #slots = new Map<number, Slot>();
  readonly #cursors = new Map<number, Cursor>();
  /** Includes the streams whose `close_stream` is still queued. */
  readonly #open = new Set<Stream>();
  readonly #storedSql: StoredSql;
  readonly #ids: Allocation;

  constructor(context: HranaContext, client: Client, sender: SocketSender) {
    this.#context = context;
    this.#client = client;
    this.#sender = sender;
    this.#storedSql = new StoredSql(context);
    this.#ids = new Allocation(context);
  }

  get hasTransaction(): boolean {
    return [...this.#open].some(({ isAutocommit }) => !isAutocommit);
  }

  /** Throws for a violation of the protocol, and rejects if only this request fails. */
  handle(fields: Fields, memory: Allocation): Promise<string> {
    const done = (): string => `{"type":"${fields.type}"}`;
    const streamId = (): number => asInteger(fields.stream_id, "stream_id");
    const cursorId = (): number => asInteger(fields.cursor_id, "cursor_id");
    switch (fields.type) {
      case "open_stream":
        return this.#openStream(streamId()).then(done);
      case "close_stream":
        return this.#closeStream(streamId()).then(done);
      case "open_cursor":
        return this.#openCursor(this.#idleSlot(streamId()), cursorId(), fields, memory).then(done);
      case "close_cursor":
        return this.#closeCursor(cursorId()).then(done);
      case "fetch_cursor":
        return this.#fetch(cursorId(), asInteger(fields.max_count, "max_count"), memory);
    }
    const response = this.#storedSql.handle(fields);
    if (response !== undefined) return Promise.resolve(response);
    const request = decodeRequest(fields, this.#storedSql.lookupFor(memory));
    const slot = this.#idleSlot(streamId());
    if (request.type !== "describe" && request.type !== "get_autocommit") slot.requests += 1;
    const run = (stream: Stream): Promise<string> =>
      slot.requests === 1
        ? this.#respondFirst(slot, stream, request, memory)
        : respond(stream, request, { memory });
    return this.#enqueue(slot, (stream) => admitSql(this.#context, [request], () => run(stream)));
  }

  close(): void {
    for (const stream of this.#open) stream.close().catch(ignore);
    for (const slot of this.#slots.values()) slot.cancelExpiry?.();
    for (const id of this.#cursors.keys()) void this.#closeCursor(id);
    this.#storedSql.clear();
    this.#ids.release();
  }

  /** Runs the first request of a stream, which a client may have closed without awaiting it. */
  async #respondFirst(
    slot: Slot,
    stream: Stream,
    request: StreamRequest,
    memory: Allocation,
  ): Promise<string> {
    const state = discardedStateOf([request]);
    // `transaction()` sends BEGIN in one batch with its first statement, and needs no round trip.
    const continues = request.type === "batch" && state?.kind === "begin" && !state.isEmpty;
    if (state && !continues && (isBatchCall(request) || (await this.#closesAfterFirst(slot))))
      throw discardedStateError(state);
    return respond(stream, request, { memory }).finally(async () => {
      // The client's next stream may be on another node, which must then have its flags.
      if (stream.foreignKeys.areOff && stream.isAutocommit && (await this.#closesAfterFirst(slot)))
        await stream.foreignKeys
          .close()
          .catch((error: unknown) => Promise.reject(pragmaNotRecorded(error)));
    });
  }

  async #closesAfterFirst(slot: Slot): Promise<boolean> {
    if (!slot.isClosing) await this.#sender.roundTrip();
    return slot.isClosing && slot.requests === 1;
  }

  #idleSlot(id: number): Slot {
    const slot = this.#slots.get(id);
    if (slot === undefined) throw invalid(`stream ${id} is not open`);
    if (slot.cursorId !== undefined) throw invalid(`stream ${id} has an open cursor`);
    return slot;
  }

  #enqueue<T>(slot: Slot, run: (stream: Stream) => Promise<T>): Promise<T> {
    const { timers, limits } = this.#context;
    const result = slot.tail
      .then(() => this.#sender.writable())
      .then(async () => {
        const stream = await slot.stream;
        slot.cancelExpiry?.();
        return run(stream).finally(() => {
          // An abandoned transaction would keep the WAL file growing.
          if (stream.isAutocommit || stream.isClosed) return;
          slot.cancelExpiry = timers.after(limits.streamIdleMs, () => stream.expire());
        });
      });
    slot.tail = result.then(ignore, ignore);
    return result;
  }

  #openStream(id: number): Promise<Stream> {
    if (this.#slots.has(id)) throw invalid(`stream ${id} is already open`);
    this.#ids.reserve(ID_BYTES);
    const stream = this.#connect();
    this.#slots.set(id, { stream, tail: Promise.resolve(), requests: 0, isClosing: false });
    return stream;
  }

  async #connect(): Promise<Stream> {
    const stream = new Stream(this.#context, this.#client);
    this.#open.add(stream);
    return stream;
  }

  async #closeStream(id: number): Promise<void> {
    const slot = this.#slots.get(id);
    if (slot === undefined) return;
    slot.isClosing = true;
    this.#slots.delete(id);
    this.#ids.release(ID_BYTES);
    if (slot.cursorId !== undefined) void this.#closeCursor(slot.cursorId);
    await this.#enqueue(slot, (stream) => {
      this.#open.delete(stream);
      return stream.close();
    }).catch(ignore);
  }

  #openCursor(slot: Slot, id: number, { batch }: Fields, request: Allocation): Promise<unknown> {
    if (this.#cursors.has(id)) throw invalid(`cursor ${id} is already open`);
    const steps = decodeBatch(batch, this.#storedSql.lookupFor(request));
    const memory = new Allocation(this.#context);
    const entries = this.#enqueue(slot, (stream) =>
      admitSql(this.#context, [{ type: "batch", steps }], () =>
        openCursor(stream, steps, { memory }),
      ),
    );
    slot.cursorId = id;
    slot.requests += 1;
    this.#cursors.set(id, { slot, entries, memory });
    return entries;
  }

  async #closeCursor(id: number): Promise<void> {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined) return;
    this.#cursors.delete(id);
    cursor.slot.cursorId = undefined;
    await cursor.slot.tail;
    cursor.memory.release();
  }

  async #fetch(id: number, countMax: number, memory: Allocation): Promise<string> {
    const cursor = this.#cursors.get(id);
    if (cursor === undefined) throw invalid(`cursor ${id} is not open`);
    return this.#enqueue(cursor.slot, async () => {
      const entries = await cursor.entries;
      const page: string[] = [];
      const bytesMax = memory.bytes + this.#context.limits.chunkBytes;
      let isDone = false;
      while (!isDone && page.length < countMax && memory.bytes < bytesMax) {
        const next = entries.next();
        if (next.done) isDone = true;
        else {
          page.push(next.value);
          memory.add(next.value.length);
        }
      }
      return `{"type":"fetch_cursor","entries":[${page.join()}],"done":${isDone}}`;
    });
  }
}

/** Whether it is the request of `batch()` or `migrate()`, which close only after the response. */
function isBatchCall(request: StreamRequest): boolean {
  return request.type === "batch" && [0, 1].some((at) => wholeTransactionAt(request.steps, at));
}

function ignore(): void {}
