import { join } from "node:path";
import { crc32 } from "node:zlib";
import {
  BoundedQueue,
  InvariantViolation,
  invariant,
  type LogIndex,
  type NodeId,
  type Term,
} from "../../base/index.ts";
import { messageOf } from "../../base/message-of.ts";
import type { FileSystem, Logger, LogLevel, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import {
  type Reservation,
  reserveSpace,
  spaceShortage,
  unreservedBytes,
} from "../ports/disk-space.ts";
import type { PeerMessage } from "../ports/index.ts";
import { checkSnapshotLimits, type SnapshotLimits } from "./core/limits.ts";
import {
  chunkCount,
  chunkLength,
  type SnapshotOffer,
  type SnapshotReply,
  type SnapshotRequest,
} from "./core/messages.ts";
import { stepReceiver } from "./core/receiver.ts";
import {
  assertReceiver,
  newReceiver,
  type ReceiverEffect,
  type ReceiverInput,
  type ReceiverState,
} from "./core/receiver-state.ts";
import { removeIncrementally } from "./remove-incrementally.ts";
import { installBytes, StagedFile } from "./staged-file.ts";
import { replyToPeer, requestFromPeer } from "./wire.ts";

const TASK = "receiving a snapshot";
const FILE_NAME = "incoming.snapshot";
/** The prefix of staging files that are being deleted. */
const DISCARDED_NAME = "discarded.snapshot";

/** A complete, verified and durable snapshot that is ready to install. */
export interface ReceivedSnapshot {
  readonly offer: SnapshotOffer;
  readonly from: NodeId;
  /** Streams the snapshot's bytes, to pass to `StateMachine.restore`. */
  chunks(): AsyncIterable<Uint8Array>;
}

export interface SnapshotReceiverDeps {
  /** A dedicated directory; created if missing. */
  readonly directory: string;
  /** The state machine's directory, if it may be on another volume. */
  readonly dataDirectory?: string | undefined;
  /** Free disk space that a snapshot must leave. */
  readonly reserveBytes?: number | undefined;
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
  /** Called when an offer is refused, with a message that names the missing space. */
  onNoSpace?(shortage: string): void;
}

interface QueuedRequest {
  readonly from: NodeId;
  readonly request: SnapshotRequest;
  readonly answer: PromiseWithResolvers<SnapshotReply>;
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
  readonly #responses = new Map<number, PromiseWithResolvers<SnapshotReply>>();
  #lastTicket = 0;
  /**
   * The request being handled. It is kept here because the steps that follow need its payload: the
   * chunk to write, or the SHA-256 to verify.
   */
  #message: { readonly from: NodeId; readonly request: SnapshotRequest } | undefined;
  #discarded: Promise<void> = Promise.resolve();
  #shrinking: Promise<void> = Promise.resolve();
  #discardedFiles = 0;
  #reservation: Reservation | undefined;
  #shortage: string | undefined;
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
    for (const name of fileSystem.list(directory)) {
      if (name.startsWith(DISCARDED_NAME) || (stage === undefined && name.startsWith(FILE_NAME)))
        await removeIncrementally(fileSystem, join(directory, name), timers);
    }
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
    const response = Promise.withResolvers<SnapshotReply>();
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
    this.#reservation?.release();
  }

  #toInput(ticket: number, request: SnapshotRequest): ReceiverInput {
    switch (request.kind) {
      case "offer": {
        const { offer } = request;
        this.#shortage = this.#findShortage(offer);
        return {
          kind: "offer",
          ticket,
          offer,
          applied: this.#deps.applied(),
          hasFreeSpace: this.#shortage === undefined,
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

  #findShortage(offer: SnapshotOffer): string | undefined {
    const { fileSystem, directory, dataDirectory, reserveBytes } = this.#deps;
    const request = { task: TASK, directory, reserveBytes };
    const stage = this.#staged;
    // A new offer takes over the space of the transfer that it replaces.
    const held =
      stage === undefined
        ? 0
        : this.#reservation
          ? installBytes(stage.offer)
          : stage.chunks * stage.offer.chunkBytes;
    const shortage = spaceShortage(fileSystem, { ...request, bytes: installBytes(offer) - held });
    if (shortage !== undefined || !dataDirectory || !fileSystem.exists(dataDirectory))
      return shortage;
    if (fileSystem.volumeOf?.(dataDirectory) === fileSystem.volumeOf?.(directory)) return undefined;
    return spaceShortage(fileSystem, {
      ...request,
      directory: dataDirectory,
      bytes: offer.sizeBytes,
    });
  }

  #reportShortage(): void {
    const hint =
      "free disk space; or run nornicctl rejoin --yes --ignore-space and discard the set-aside data";
    const text = `A snapshot was refused: ${this.#shortage}`;
    this.#deps.logger.log("error", "snapshot_refused", text, { hint });
    this.#deps.onNoSpace?.(this.#shortage as string);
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
        if (this.#message?.request.kind === "chunk") {
          this.#staged?.write(this.#message.request.bytes);
          this.#reservation?.use(this.#message.request.bytes.length);
        }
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
        if (effect.reply.kind === "refuse" && effect.reply.reason === "no_room")
          this.#reportShortage();
        this.#responses.get(effect.ticket)?.resolve(effect.reply);
        this.#responses.delete(effect.ticket);
    }
  }

  #begin(offer: SnapshotOffer): void {
    const from = this.#message?.from;
    invariant(from !== undefined, "an offer has a sender");
    this.#log("info", "snapshot_receiving", "Receiving a snapshot from another node", offer);
    const { fileSystem, directory } = this.#deps;
    // The files of a replaced transfer may not have been freed yet.
    const bytes = Math.min(installBytes(offer), unreservedBytes(fileSystem, directory));
    this.#reservation = reserveSpace(fileSystem, { task: TASK, directory, bytes });
    this.#staged = StagedFile.create(fileSystem, this.#path, { from, offer });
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
    this.#deps.onReceived({ offer, from: stage.from, chunks: () => this.#read(stage) });
  }

  /** SX-20: keeps the staged copy for a restart only if the disk can easily hold the state twice. */
  #read(stage: StagedFile): AsyncIterable<Uint8Array> {
    const { fileSystem, directory, reserveBytes = 0 } = this.#deps;
    this.#reservation?.release();
    return stage.read(
      unreservedBytes(fileSystem, directory) < 2 * stage.offer.sizeBytes + reserveBytes,
    );
  }

  #discard(reason: string): void {
    const stage = this.#staged;
    this.#staged = undefined;
    this.#reservation?.release();
    this.#reservation = undefined;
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
    for (const name of fileSystem.list(directory).filter((one) => one.startsWith(FILE_NAME))) {
      this.#discardedFiles += 1;
      const aside = join(directory, `${DISCARDED_NAME}.${this.#discardedFiles}`);
      fileSystem.rename(join(directory, name), aside);
      const remove = async (): Promise<void> => {
        if (name !== FILE_NAME) await new Promise<void>((resolve) => void timers.soon(resolve));
        await removeIncrementally(fileSystem, aside, timers);
      };
      this.#shrinking = this.#shrinking.then(remove).catch(() => {});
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
