import { join } from "node:path";
import { crc32 } from "node:zlib";
import {
  BoundedQueue,
  type Deferred,
  deferred,
  InvariantViolation,
  invariant,
  type LogIndex,
  type NodeId,
  type Term,
} from "../../base/index.js";
import { messageOf } from "../../base/message-of.js";
import type { FileSystem, Logger, LogLevel, Timers } from "../../runtime/index.js";
import { ReplicationError } from "../errors.js";
import type { PeerMessage } from "../ports/index.js";
import { checkSnapshotLimits, type SnapshotLimits } from "./core/limits.js";
import {
  chunkCount,
  chunkLength,
  type SnapshotOffer,
  type SnapshotReply,
  type SnapshotRequest,
} from "./core/messages.js";
import { stepReceiver } from "./core/receiver.js";
import {
  assertReceiver,
  newReceiver,
  type ReceiverEffect,
  type ReceiverInput,
  type ReceiverState,
} from "./core/receiver-state.js";
import { removeIncrementally } from "./remove-incrementally.js";
import { StagedFile } from "./staged-file.js";
import { replyToPeer, requestFromPeer } from "./wire.js";

const FILE_NAME = "incoming.snapshot";
/** A staging file is renamed to this while it is being deleted. */
const DISCARDED_NAME = "discarded.snapshot";

/** A complete, verified and durable snapshot that is ready to install. */
export interface ReceivedSnapshot {
  readonly offer: SnapshotOffer;
  readonly from: NodeId;
  /** Streams the snapshot's bytes, to pass to `StateMachine.restore`. */
  chunks(): AsyncIterable<Uint8Array>;
}

export interface SnapshotReceiverDeps {
  /** A dedicated directory on the same volume as the state machine; created if missing. */
  readonly directory: string;
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly limits: SnapshotLimits;
  /** The node's term or epoch at startup. Snapshots from senders with an older term are refused. */
  readonly term: Term;
  /**
   * Returns the node's applied index. A snapshot at or below it is refused, unless the sender has
   * set the `force` flag.
   */
  applied(): LogIndex;
  /**
   * Called with a complete snapshot. The callee installs or rejects it, then calls `installed` or
   * `installFailed`; no other snapshot is accepted until then. Called again after a restart if
   * neither call was made.
   */
  onReceived(snapshot: ReceivedSnapshot): void;
}

interface QueuedRequest {
  readonly from: NodeId;
  readonly request: SnapshotRequest;
  readonly answer: Deferred<SnapshotReply>;
}

/** Progress of the incoming transfer, for status reports. */
export interface ReceiverProgress {
  readonly from: NodeId;
  readonly offer: SnapshotOffer;
  readonly phase: "receiving" | "verifying" | "installing";
  readonly durableBytes: number;
}

/**
 * Receives one snapshot at a time: stages it on disk, verifies it and passes it to `onReceived`. An
 * interrupted transfer resumes after its last durable chunk, even across a restart.
 */
export class SnapshotReceiver {
  readonly #deps: SnapshotReceiverDeps;
  readonly #path: string;
  #state: ReceiverState;
  #staged: StagedFile | undefined;
  /**
   * Requests waiting to be handled. Only one is handled per event loop turn, because disk writes
   * and checksums block the loop.
   */
  readonly #queue: BoundedQueue<QueuedRequest>;
  readonly #responses = new Map<number, Deferred<SnapshotReply>>();
  #lastTicket = 0;
  /**
   * The request being handled. It is kept here because the steps that follow need its payload: the
   * chunk to write, or the SHA-256 to verify.
   */
  #message: { readonly from: NodeId; readonly request: SnapshotRequest } | undefined;
  #discarded: Promise<void> = Promise.resolve();
  #shrinking: Promise<void> = Promise.resolve();
  #closed = false;

  private constructor(deps: SnapshotReceiverDeps, path: string, stage: StagedFile | undefined) {
    this.#deps = deps;
    this.#path = path;
    this.#staged = stage;
    this.#state = newReceiver(deps.term, deps.limits);
    this.#queue = new BoundedQueue(deps.limits.waitingMax);
  }

  /**
   * Recovers any staging file left by a previous process. Call `start` once `onReceived` may be
   * invoked.
   */
  static async open(deps: SnapshotReceiverDeps): Promise<SnapshotReceiver> {
    checkSnapshotLimits(deps.limits);
    const { fileSystem, directory, timers } = deps;
    await fileSystem.makeDirectory(directory);
    const path = join(directory, FILE_NAME);
    const pause = () => new Promise<void>((resolve) => void timers.soon(resolve));
    const stage = await StagedFile.open(fileSystem, path, pause);
    if (stage === undefined) await removeIncrementally(fileSystem, path, timers);
    await removeIncrementally(fileSystem, join(directory, DISCARDED_NAME), timers);
    return new SnapshotReceiver(deps, path, stage);
  }

  /** Resumes a staged transfer. May call `onReceived` synchronously. */
  start(): void {
    const stage = this.#staged;
    if (stage === undefined) return;
    const { offer, chunks, isComplete } = stage;
    this.#log("info", "snapshot_resumed", "Resuming a staged snapshot from another node", offer);
    this.#step({ kind: "recovered", offer, chunks, isComplete });
  }

  /**
   * Handles one `installSnapshot` message. The response to a chunk waits until the chunk is
   * durable.
   * @throws ReplicationError `INVALID` naming the field, `CLOSED`, `OVERLOADED`
   */
  async handle(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    return replyToPeer(await this.receive(from, requestFromPeer(message)));
  }

  /**
   * Queues a decoded snapshot transfer request and resolves with its response.
   * @throws ReplicationError `CLOSED` | `OVERLOADED`
   */
  async receive(from: NodeId, request: SnapshotRequest): Promise<SnapshotReply> {
    if (this.#closed) throw closedError();
    const response = deferred<SnapshotReply>();
    if (!this.#queue.push({ from, request, answer: response })) {
      throw new ReplicationError("OVERLOADED", "too many snapshot requests are waiting");
    }
    if (this.#queue.length === 1) this.#handleSoon();
    return response.promise;
  }

  #handleSoon(): void {
    this.#deps.timers.soon(() => {
      const arrived = this.#queue.shift();
      if (arrived === undefined) return;
      this.#handle(arrived);
      if (this.#queue.length > 0) this.#handleSoon();
    });
  }

  #handle({ from, request, answer: response }: QueuedRequest): void {
    this.#lastTicket += 1;
    const ticket = this.#lastTicket;
    this.#responses.set(ticket, response);
    this.#message = { from, request };
    this.#step(this.#toInput(ticket, request));
    this.#message = undefined;
  }

  tick(): void {
    this.#step({ kind: "tick" });
  }

  /**
   * Reports a newer term. A transfer from an older term is dropped unless it is already being
   * installed.
   */
  raiseTerm(term: Term): void {
    this.#step({ kind: "term", term });
  }

  /**
   * Reports that the snapshot and its metadata are durably installed. Resolves once the staging
   * file is durably deleted. Until then a restart would restore the snapshot again, so the log must
   * keep the entries after the snapshot's position.
   */
  async installed(id: string): Promise<void> {
    this.#step({ kind: "installed", id });
    await this.#discarded;
  }

  /** Reports that the snapshot was rejected or could not be installed. The sender gets `failed`. */
  async installFailed(id: string): Promise<void> {
    this.#step({ kind: "install_failed", id });
    await this.#discarded;
  }

  progress(): ReceiverProgress | null {
    const { transfer } = this.#state;
    if (transfer === null || this.#staged === undefined) return null;
    const { offer, phase, durable } = transfer;
    const durableBytes = Math.min(durable * offer.chunkBytes, offer.sizeBytes);
    return { from: this.#staged.from, offer, phase, durableBytes };
  }

  /** Rejects pending requests, and keeps the staging file for the next start. Idempotent. */
  async close(): Promise<void> {
    this.#closed = true;
    for (const { answer: response } of this.#queue.drain()) response.reject(closedError());
    for (const response of this.#responses.values()) response.reject(closedError());
    this.#responses.clear();
    await this.#discarded.catch(() => {});
    await this.#shrinking;
    this.#staged?.close();
  }

  #toInput(ticket: number, request: SnapshotRequest): ReceiverInput {
    switch (request.kind) {
      case "offer": {
        const { offer } = request;
        const hasFreeSpace = this.#hasFreeSpace(offer);
        return {
          kind: "offer",
          ticket,
          offer,
          applied: this.#deps.applied(),
          hasFreeSpace,
        };
      }
      case "chunk": {
        const { id, index } = request;
        return { kind: "chunk", ticket, id, index, check: this.#check(request) };
      }
      default:
        return { kind: request.kind, ticket, id: request.id };
    }
  }

  #hasFreeSpace(offer: SnapshotOffer): boolean {
    const { fileSystem, directory, limits } = this.#deps;
    const needed = offer.sizeBytes * limits.copiesMin;
    const staged =
      this.#staged === undefined ? 0 : this.#staged.chunks * this.#staged.offer.chunkBytes;
    return fileSystem.freeBytes(directory) + staged >= needed;
  }

  /** Verifies the chunk's checksums, but only if it is the next expected chunk. */
  #check(request: Extract<SnapshotRequest, { kind: "chunk" }>): "intact" | "corrupt" | "foreign" {
    const { index, bytes, crc, runningCrc: sum } = request;
    const transfer = this.#state.transfer;
    const stage = this.#staged;
    if (stage === undefined || transfer?.offer.id !== request.id) return "intact";
    if (index !== transfer.written || index >= chunkCount(transfer.offer)) return "intact";
    if (bytes.length !== chunkLength(transfer.offer, index) || crc32(bytes) !== crc)
      return "corrupt";
    return crc32(bytes, stage.sum) === sum ? "intact" : "foreign";
  }

  #step(input: ReceiverInput): void {
    if (this.#closed) return;
    const { state, effects } = stepReceiver(this.#state, input);
    assertReceiver(state);
    this.#state = state;
    for (const effect of effects) {
      try {
        this.#execute(effect);
      } catch (error) {
        this.#onStageError(error);
        return;
      }
    }
  }

  #execute(effect: ReceiverEffect): void {
    switch (effect.kind) {
      case "begin":
        this.#begin(effect.offer);
        break;
      case "write":
        if (this.#message?.request.kind === "chunk")
          this.#staged?.write(this.#message.request.bytes);
        break;
      case "sync":
        void this.#sync(effect.id, effect.chunks);
        break;
      case "verify":
        void this.#verify(effect.id);
        break;
      case "received":
        this.#received(effect.offer);
        break;
      case "discard":
        this.#discard(effect.reason);
        break;
      default:
        this.#responses.get(effect.ticket)?.resolve(effect.reply);
        this.#responses.delete(effect.ticket);
    }
  }

  #begin(offer: SnapshotOffer): void {
    const from = this.#message?.from;
    invariant(from !== undefined, "an offer has a sender");
    this.#log("info", "snapshot_receiving", "Receiving a snapshot from another node", offer);
    this.#staged = StagedFile.create(this.#deps.fileSystem, this.#path, { from, offer });
  }

  async #sync(id: string, chunks: number): Promise<void> {
    const stage = this.#staged;
    try {
      await stage?.sync();
      this.#step({ kind: "synced", id, chunks });
    } catch (error) {
      if (stage === this.#staged) this.#onStageError(error);
    }
  }

  async #verify(id: string): Promise<void> {
    const stage = this.#staged;
    const request = this.#message?.request;
    invariant(
      request?.kind === "finish" && stage !== undefined,
      "verification follows a finish request",
    );
    try {
      const intact = stage.seal(request.sha256);
      if (intact) await stage.sync();
      this.#step({ kind: "verified", id, intact });
    } catch (error) {
      if (stage === this.#staged) this.#onStageError(error);
    }
  }

  #received(offer: SnapshotOffer): void {
    const stage = this.#staged;
    invariant(stage?.isComplete === true, "a received snapshot is staged");
    this.#log("info", "snapshot_received", "Received and verified a snapshot", offer);
    this.#deps.onReceived({ offer, from: stage.from, chunks: () => stage.read() });
  }

  #discard(reason: string): void {
    const stage = this.#staged;
    this.#staged = undefined;
    if (stage !== undefined) {
      const level = reason === "installed" ? "info" : "warn";
      this.#log(level, "snapshot_discarded", `Removed the staged snapshot: ${reason}`, stage.offer);
      stage.close();
    }
    this.#discarded = this.#remove();
    this.#discarded.catch(() => {});
  }

  async #remove(): Promise<void> {
    const { fileSystem, directory, timers } = this.#deps;
    if (fileSystem.exists(this.#path)) {
      const aside = join(directory, DISCARDED_NAME);
      fileSystem.rename(this.#path, aside);
      this.#shrinking = removeIncrementally(fileSystem, aside, timers).catch(() => {});
    }
    await fileSystem.syncDirectory(directory);
  }

  /** Fails the transfer after a disk error. The state machine and the log are unaffected. */
  #onStageError(error: unknown): void {
    if (error instanceof InvariantViolation) throw error;
    const id = this.#state.transfer?.offer.id;
    if (this.#closed || id === undefined) return;
    const reason = messageOf(error);
    this.#deps.logger.log("warn", "snapshot_stage_failed", `Cannot stage the snapshot: ${reason}`);
    this.#step({ kind: "stage_failed", id });
  }

  #log(level: LogLevel, event: string, message: string, offer: SnapshotOffer): void {
    const { term, position, sizeBytes } = offer;
    this.#deps.logger.log(level, event, message, { term, index: position.index, sizeBytes });
  }
}

function closedError(): ReplicationError {
  return new ReplicationError("CLOSED", "this node is closing");
}
