import { join } from "node:path";
import type { JsonValue, LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import type { FileSystem, Logger, Random, Timers } from "../../runtime/index.ts";
import type {
  LogStore,
  PeerConnection,
  PeerMessage,
  SnapshotReader,
  StateMachine,
} from "../ports/index.ts";
import { CatchUpRetention } from "./catch-up-retention.ts";
import { SNAPSHOT_LIMITS } from "./core/limits.ts";
import {
  type ReceivedSnapshot,
  SnapshotReceiver,
  type SnapshotReceiverDeps,
} from "./snapshot-receiver.ts";
import { SnapshotSender, type TransferOutcome } from "./snapshot-sender.ts";

export interface SnapshotTransfersDeps
  extends Pick<SnapshotReceiverDeps, "dataDirectory" | "reserveBytes"> {
  readonly nodeId: NodeId;
  /** The replication directory. */
  readonly directory: string;
  readonly log: LogStore;
  readonly stateMachine: StateMachine;
  readonly fileSystem: FileSystem;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
}

/** A complete snapshot received from another node. Call `done` after installing or rejecting it. */
export interface IncomingSnapshot {
  readonly index: LogIndex;
  chunks(): AsyncIterable<Uint8Array>;
  done(used: boolean): Promise<void>;
}

/** Callbacks from snapshot transfers into the replication mode. */
export interface SnapshotTransfersHost<I> {
  input(input: I): void;
  /** The term, or in a pair the epoch. */
  term(): Term;
  applied(): Position;
  connection(id: NodeId): PeerConnection | undefined;
  restored(position: Position): void;
  exclusively(body: () => Promise<void>): Promise<void>;
  fail(error: unknown): void;
  /** @returns true if replica verification takes ownership of the snapshot to repair this node */
  offerForRepair(snapshot: IncomingSnapshot): boolean;
  /** @returns true if replica verification has not used that snapshot, and gives it back */
  withdrawFromRepair(): boolean;
  onNoSpace(shortage: string): void;
}

type Installed = { readonly kind: "installed"; readonly position: Position };

/** A mode's part of a snapshot install. Each step is durable on return. */
interface InstallSteps {
  /** Records the install, so that the next start can complete it after a crash. */
  begin(): Promise<void>;
  resetLog(): Promise<void> | undefined;
  end(): Promise<void>;
}

/** The parameters of a snapshot offer, the request that starts a transfer. */
export interface OfferOptions {
  readonly term: Term;
  /** If true, the receiver accepts the snapshot even if it has applied a later index. */
  readonly force: boolean;
  readonly configAt: (position: Position) => JsonValue;
}

/**
 * How long the log is retained for a node that has just installed a snapshot, in timer ticks of 100
 * ms: one minute.
 */
const CATCH_UP_TICKS = 600;
/** Taking a snapshot reads all data, so a refused one is followed by a multiple of its duration. */
const BACKOFF_FACTOR = 5;
const BACKOFF_TICKS_MAX = 3_000;

/**
 * A node's outgoing snapshot transfers and its one incoming transfer. Each replication mode
 * subclasses it to decide what a received snapshot is for and how to install it.
 */
export abstract class SnapshotTransfers {
  readonly #deps: SnapshotTransfersDeps;
  readonly #host: SnapshotTransfersHost<Installed>;
  #receiver!: SnapshotReceiver;
  /** The outgoing transfers, each with this node's applied index when the transfer began. */
  readonly #senders = new Map<NodeId, { sender: SnapshotSender; applied: LogIndex }>();
  readonly #catchUp = new CatchUpRetention(CATCH_UP_TICKS);
  #ticks = 0;
  /** For each peer that had no space, the tick before which no snapshot is taken for it. */
  readonly #retryAt = new Map<NodeId, number>();
  #pending: ReceivedSnapshot | undefined;
  #term: Term;
  #closed = false;

  protected constructor(deps: SnapshotTransfersDeps, host: SnapshotTransfersHost<Installed>) {
    this.#deps = deps;
    this.#host = host;
    this.#term = host.term();
  }

  /** Call first. Recovers a snapshot that was partly or fully received before a restart. */
  async open(): Promise<this> {
    this.#receiver = await SnapshotReceiver.open({
      ...this.#deps,
      directory: join(this.#deps.directory, "incoming"),
      limits: SNAPSHOT_LIMITS,
      term: this.#term,
      applied: () => this.#host.applied().index,
      onNoSpace: (shortage) => this.#host.onNoSpace(shortage),
      onReceived: (snapshot) => this.onReceived(snapshot),
    });
    return this;
  }

  protected abstract onReceived(snapshot: ReceivedSnapshot): void;

  /** This mode's offer parameters for a snapshot that overwrites the receiver's state. */
  protected abstract forced(): OfferOptions;

  /**
   * Resumes an incoming transfer that a restart interrupted. If all its data is already on disk,
   * the snapshot may be delivered at once.
   */
  start(): void {
    this.#receiver.start();
  }

  handle(from: NodeId, message: PeerMessage): Promise<PeerMessage> {
    return this.#receiver.handle(from, message);
  }

  /** Advances the timers of snapshot transfers. Call about every 100 ms. */
  /** Whether a complete snapshot is being installed, or waits to be. */
  get isReceived(): boolean {
    return this.#receiver.progress()?.phase === "installing";
  }

  tick(): void {
    const term = this.#host.term();
    if (term > this.#term) {
      this.#term = term;
      this.#receiver.raiseTerm(term);
    }
    this.#ticks += 1;
    this.#receiver.tick();
    for (const { sender } of this.#senders.values()) sender.tick();
    this.#catchUp.tick();
  }

  /**
   * Overwrites the peer's state with this snapshot, regardless of its applied index. Waits for an
   * earlier transfer to that peer to end. Closes the snapshot.
   */
  async sendForced(to: NodeId, reader: SnapshotReader): Promise<void> {
    let taken = false;
    const snapshot = async () => {
      if (taken) throw new Error("the snapshot can only be read once");
      taken = true;
      return reader;
    };
    const offer = this.forced();
    while (this.#senders.has(to)) await this.#senders.get(to)?.sender.ended;
    if (!this.#closed) await this.transfer(to, offer, { snapshot });
    if (!taken) await reader.close();
  }

  /**
   * @returns the outcome; undefined if there is no connection, or a transfer to that node is in
   * progress or was just refused
   */
  protected async transfer(
    to: NodeId,
    { term, force, configAt }: OfferOptions,
    stateMachine: Pick<StateMachine, "snapshot"> = this.#deps.stateMachine,
  ): Promise<TransferOutcome | undefined> {
    const { nodeId, random, timers, logger } = this.#deps;
    const connection = this.#host.connection(to);
    if (connection === undefined || this.#senders.has(to)) return undefined;
    const began = this.#ticks;
    const isNew = stateMachine === this.#deps.stateMachine;
    if (isNew && began < (this.#retryAt.get(to) ?? 0)) return undefined;
    const sender = SnapshotSender.start({
      nodeId,
      peer: to,
      connection,
      stateMachine,
      term,
      force,
      configAt,
      random,
      timers,
      logger,
      limits: SNAPSHOT_LIMITS,
    });
    this.#senders.set(to, { sender, applied: this.#host.applied().index });
    const sent = await sender.ended;
    this.#senders.delete(to);
    if (sent.kind === "failed" && sent.reason === "no_room") {
      const ticks = Math.min(BACKOFF_FACTOR * (this.#ticks - began), BACKOFF_TICKS_MAX);
      this.#retryAt.set(to, this.#ticks + ticks);
    }
    return sent;
  }

  /** Retains the log after `index` while the node catches up from its snapshot. */
  protected keepFor(to: NodeId, index: LogIndex): void {
    this.#catchUp.begin(to, index);
  }

  /**
   * The index after which the log must be retained for current and recent snapshot receivers; null
   * if there are none.
   */
  neededAfter(): LogIndex | null {
    // Creating a large snapshot takes long, and its position is unknown until then. It cannot be
    // below the index that was applied when the transfer began.
    const sending = [...this.#senders.values()].map(
      ({ sender, applied }) => sender.progress().position?.index ?? applied,
    );
    const needed = [...this.#catchUp.needed(), ...sending];
    return needed.length === 0 ? null : (Math.min(...needed) as LogIndex);
  }

  /** Holds a received snapshot until the replication protocol decides to install or discard it. */
  protected keep(snapshot: ReceivedSnapshot): void {
    this.#pending = snapshot;
  }

  protected offerForRepair(snapshot: ReceivedSnapshot): boolean {
    return this.#host.offerForRepair({
      index: snapshot.offer.position.index,
      chunks: () => snapshot.chunks(),
      done: (used) => this.ended(snapshot, used),
    });
  }

  /** RA-21, HB-11: restores the state machine from the held snapshot, then resets the log. */
  protected async installWith(position: Position, steps: InstallSteps): Promise<void> {
    const snapshot = this.#take(position);
    if (snapshot === undefined) return;
    try {
      await steps.begin();
      await this.#deps.stateMachine.restore(snapshot.chunks(), position);
      await this.#host.exclusively(async () => {
        await steps.resetLog();
        this.#host.restored(position);
        // Report the install while the core is still paused. Otherwise its next log write could
        // carry the commit index from before the snapshot.
        this.#host.input({ kind: "installed", position });
      });
      await steps.end();
      await this.ended(snapshot, true);
    } catch (error) {
      this.#host.fail(error);
    }
  }

  #take(position: Position): ReceivedSnapshot | undefined {
    const snapshot = this.#pending;
    if (snapshot?.offer.position.index !== position.index) return undefined;
    this.#pending = undefined;
    return snapshot;
  }

  discard(position: Position): void {
    const snapshot = this.#take(position);
    if (snapshot !== undefined) void this.ended(snapshot, false);
  }

  /** Reports whether the snapshot was installed, and deletes its staging file. */
  protected ended({ offer }: ReceivedSnapshot, used: boolean): Promise<void> {
    return used ? this.#receiver.installed(offer.id) : this.#receiver.installFailed(offer.id);
  }

  async close(): Promise<void> {
    this.#closed = true;
    const senders = [...this.#senders.values()].map(({ sender }) => sender);
    for (const sender of senders) sender.abort();
    await Promise.all(senders.map((sender) => sender.ended));
    await this.#receiver.close();
  }
}
