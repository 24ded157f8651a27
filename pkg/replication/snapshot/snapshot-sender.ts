import { setMaxListeners } from "node:events";
import {
  BoundedQueue,
  InvariantViolation,
  type JsonValue,
  type LogIndex,
  type NodeId,
  type Position,
  type Term,
} from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { Logger, Random, Timers } from "../../runtime/index.ts";
import type { PeerConnection, SnapshotReader, StateMachine } from "../ports/index.ts";
import { ChunkSource, type SourceChunk } from "./chunk-source.ts";
import { checkSnapshotLimits, type SnapshotLimits, windowChunks } from "./core/limits.ts";
import { chunkCount, type SnapshotOffer, type SnapshotRequest } from "./core/messages.ts";
import {
  assertSender,
  newSender,
  type SenderEffect,
  type SenderFailure,
  type SenderInput,
  type SenderOutcome,
  type SenderState,
  type SentMessage,
  stepSender,
} from "./core/sender.ts";
import { replyFromPeer, requestToPeer } from "./wire.ts";

export interface SnapshotSenderDeps {
  readonly nodeId: NodeId;
  readonly peer: NodeId;
  readonly connection: Pick<PeerConnection, "call">;
  readonly stateMachine: Pick<StateMachine, "snapshot">;
  /** The term or epoch that authorizes this node to replace the peer's state. */
  readonly term: Term;
  /** Overwrite the peer's state even if it has already applied the snapshot's position. */
  readonly force: boolean;
  /** Returns the membership committed at `position`; null when the mode has none. */
  configAt(position: Position): JsonValue;
  readonly random: Random;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly limits: SnapshotLimits;
}

export type TransferOutcome =
  /** The peer has durably installed the snapshot. */
  | { readonly kind: "installed"; readonly position: Position }
  /** The peer had already applied up to `index`. */
  | { readonly kind: "not_needed"; readonly index: LogIndex }
  /** The peer knows a higher term, so this node is no longer the leader. */
  | { readonly kind: "older_term"; readonly term: Term }
  | { readonly kind: "failed"; readonly reason: SenderFailure | "restarted_too_often" };

/** Progress of an outgoing transfer, for status reports and log retention. */
export interface SenderProgress {
  /**
   * The snapshot's log position; null while the snapshot is being taken. The log after this
   * position must be retained until the transfer ends.
   */
  readonly position: Position | null;
  readonly ackedBytes: number;
  readonly sizeBytes: number;
}

/**
 * Sends one snapshot of the state machine to one peer. Chunks are sent at the transport's `bulk`
 * priority, a sliding window limits those in flight, and acknowledged chunks are never resent. The
 * caller must call `tick` periodically to drive timeouts and retries.
 */
export class SnapshotSender {
  /** Resolves when the transfer has ended and the reader is closed. Never rejects. */
  readonly ended: Promise<TransferOutcome>;
  readonly #deps: SnapshotSenderDeps;
  #attempt: Attempt | undefined;
  #aborted = false;

  private constructor(deps: SnapshotSenderDeps) {
    checkSnapshotLimits(deps.limits);
    this.#deps = deps;
    this.ended = this.#run();
  }

  static start(deps: SnapshotSenderDeps): SnapshotSender {
    return new SnapshotSender(deps);
  }

  tick(): void {
    this.#attempt?.input({ kind: "tick" });
  }

  /** Fails the transfer with reason `aborted`. The peer discards its partial snapshot. */
  abort(): void {
    this.#aborted = true;
    this.#attempt?.input({ kind: "abort" });
  }

  progress(): SenderProgress {
    return this.#attempt?.progress() ?? { position: null, ackedBytes: 0, sizeBytes: 0 };
  }

  async #run(): Promise<TransferOutcome> {
    const { peer, limits } = this.#deps;
    const logger = this.#deps.logger.child({ peer });
    for (let restarts = 0; restarts <= limits.restartsMax; restarts += 1) {
      const outcome = await this.#try(logger);
      if (outcome.kind !== "restart") return this.#logged(logger, outcome);
      logger.log("warn", "snapshot_restarted", "Restarting the transfer with a new snapshot", {
        reason: outcome.reason,
      });
    }
    return this.#logged(logger, { kind: "failed", reason: "restarted_too_often" });
  }

  /** Runs one transfer attempt: takes a snapshot, sends it and closes it. */
  async #try(logger: Logger): Promise<Ended> {
    let reader: SnapshotReader;
    try {
      reader = await this.#deps.stateMachine.snapshot();
    } catch (error) {
      return sourceFailed(logger, error);
    }
    const attempt = new Attempt(this.#deps, reader, logger);
    this.#attempt = attempt;
    try {
      attempt.input(this.#aborted ? { kind: "abort" } : { kind: "start" });
      const outcome = await attempt.outcome;
      return outcome.kind === "installed" ? { ...outcome, position: reader.position } : outcome;
    } finally {
      await attempt.close().catch((error) => sourceFailed(logger, error));
    }
  }

  #logged(logger: Logger, sent: TransferOutcome): TransferOutcome {
    const failed = sent.kind === "failed";
    const text = failed ? "Snapshot transfer failed" : "Snapshot transfer finished";
    logger.log(failed ? "warn" : "info", "snapshot_sent", text, {
      outcome: sent.kind,
      reason: failed ? sent.reason : undefined,
    });
    return sent;
  }
}

type Ended = TransferOutcome | Extract<SenderOutcome, { kind: "restart" }>;

function sourceFailed(logger: Logger, error: unknown): Ended {
  if (error instanceof InvariantViolation) throw error;
  const reason = messageOf(error);
  logger.log("warn", "snapshot_source_failed", `Cannot read the snapshot: ${reason}`);
  return { kind: "failed", reason: "source_failed" };
}

/**
 * One attempt to transfer a snapshot. Drives the sender state machine, and owns the buffered chunks
 * and the requests in flight.
 */
class Attempt {
  readonly #deps: SnapshotSenderDeps;
  readonly #reader: SnapshotReader;
  readonly #logger: Logger;
  readonly #source: ChunkSource;
  readonly #offer: SnapshotOffer;
  readonly #chunks = new Map<number, SourceChunk>();
  readonly #outbox: BoundedQueue<Extract<SenderEffect, { kind: "send_chunk" }>>;
  readonly #calls = new AbortController();
  readonly #outcome = Promise.withResolvers<SenderOutcome>();
  #loading: Promise<void> = Promise.resolve();
  #freed = 0;
  #state: SenderState;

  constructor(deps: SnapshotSenderDeps, reader: SnapshotReader, logger: Logger) {
    const { position, sizeBytes } = reader;
    const { chunkBytes } = deps.limits;
    this.#deps = deps;
    this.#reader = reader;
    this.#logger = logger;
    this.#source = new ChunkSource(reader, chunkBytes);
    const nonce = Buffer.from(deps.random.bytes(8)).toString("hex");
    this.#offer = {
      id: `${deps.nodeId.slice(0, 64)}-${deps.term}-${position.index}-${nonce}`,
      term: deps.term,
      position,
      sizeBytes,
      chunkBytes,
      force: deps.force,
      config: deps.configAt(position),
    };
    this.#state = newSender(chunkCount(this.#offer), deps.limits);
    this.#outbox = new BoundedQueue(windowChunks(deps.limits));
    setMaxListeners(windowChunks(deps.limits) + 2, this.#calls.signal);
  }

  get outcome(): Promise<SenderOutcome> {
    return this.#outcome.promise;
  }

  progress(): SenderProgress {
    const { position, sizeBytes, chunkBytes } = this.#offer;
    const ackedBytes = Math.min(this.#state.acked * chunkBytes, sizeBytes);
    return { position, ackedBytes, sizeBytes };
  }

  input(input: SenderInput): void {
    const { state, effects } = stepSender(this.#state, input);
    assertSender(state);
    this.#state = state;
    for (const effect of effects) this.#execute(effect);
  }

  /** Cancels the calls in flight and closes the snapshot. */
  async close(): Promise<void> {
    this.#outbox.drain();
    this.#calls.abort();
    this.#chunks.clear();
    await this.#loading;
    try {
      await this.#source.close();
    } finally {
      await this.#reader.close();
    }
  }

  #execute(effect: SenderEffect): void {
    const { id } = this.#offer;
    switch (effect.kind) {
      case "load":
        this.#loading = this.#load(effect.index);
        break;
      case "free":
        for (; this.#freed < effect.below; this.#freed += 1) this.#chunks.delete(this.#freed);
        break;
      case "send_offer":
        void this.#call(
          { round: effect.round, kind: "offer" },
          { kind: "offer", offer: this.#offer },
        );
        break;
      case "send_chunk":
        this.#outbox.push(effect);
        if (this.#outbox.length === 1) this.#sendSoon();
        break;
      case "send_finish": {
        const finish = { kind: "finish", id, sha256: this.#source.sha256() } as const;
        void this.#call({ round: effect.round, kind: "finish" }, finish);
        break;
      }
      case "send_abort":
        this.#sendAbort();
        break;
      default:
        this.#outcome.resolve(effect.outcome);
    }
  }

  async #load(index: number): Promise<void> {
    try {
      this.#chunks.set(index, await this.#source.next());
    } catch (error) {
      sourceFailed(this.#logger, error);
      this.input({ kind: "source_failed" });
      return;
    }
    this.input({ kind: "loaded", index });
  }

  /** Sends one chunk per event loop turn: encoding a whole window at once would block the loop. */
  #sendSoon(): void {
    this.#deps.timers.soon(() => {
      const next = this.#outbox.shift();
      if (next === undefined) return;
      if (this.#outbox.length > 0) this.#sendSoon();
      this.#sendChunk(next.round, next.index);
    });
  }

  #sendChunk(round: number, index: number): void {
    const { id } = this.#offer;
    const to = { round, kind: "chunk" } as const;
    const chunk = this.#chunks.get(index);
    if (chunk !== undefined) void this.#call(to, { kind: "chunk", id, index, ...chunk });
    // The chunk was acknowledged and freed while it was queued.
    else this.input({ kind: "reply", to, reply: { kind: "ack", id, next: this.#freed } });
  }

  #sendAbort(): void {
    const message = requestToPeer({ kind: "abort", id: this.#offer.id });
    const options = { timeoutMs: this.#deps.limits.callTimeoutMs, priority: "bulk" as const };
    this.#deps.connection.call(message, options).catch(() => {});
  }

  async #call(to: SentMessage, request: SnapshotRequest): Promise<void> {
    this.input(await this.#request(to, request));
  }

  async #request(to: SentMessage, request: SnapshotRequest): Promise<SenderInput> {
    const timeoutMs = this.#deps.limits.callTimeoutMs;
    const { signal } = this.#calls;
    try {
      const options = { timeoutMs, priority: "bulk" as const, signal, extendsOnProgress: true };
      const response = await this.#deps.connection.call(requestToPeer(request), options);
      const reply = replyFromPeer(response);
      if (reply.id === this.#offer.id) return { kind: "reply", to, reply };
    } catch (error) {
      if (error instanceof InvariantViolation) throw error;
    }
    return { kind: "lost", to };
  }
}
