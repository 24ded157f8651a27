import type { LogIndex, NodeId, Position, Term } from "../../base/index.js";
import { ReplicationError } from "../errors.js";
import { type LogStore, MessageType, type PeerMessage } from "../ports/index.js";
import {
  openReceiver,
  type ReceivedSnapshot,
  type SnapshotReceiver,
  SnapshotTransfers,
  type SnapshotTransfersDeps,
  type SnapshotTransfersHost,
} from "../snapshot/index.js";
import type { IncomingSnapshot } from "../verification/index.js";
import { PayloadFields } from "../wire/index.js";
import type { HaInput } from "./core/effects.js";
import type { InstallMarker } from "./install-marker.js";

export interface HaSnapshotsDeps extends SnapshotTransfersDeps {
  readonly log: LogStore;
  readonly installing: InstallMarker;
}

/**
 * Callbacks from snapshot transfers into `HaMode`, which runs primary/standby replication. The
 * inherited `term()` returns the current epoch, the equivalent of a Raft term.
 */
export interface HaSnapshotsHost extends SnapshotTransfersHost {
  input(input: HaInput): void;
  isPrimary(): boolean;
  restored(position: Position): void;
  exclusively(body: () => Promise<void>): Promise<void>;
  fail(error: unknown): void;
  /**
   * Passes a snapshot that this standby did not request to replica verification, which compares the
   * nodes' data and repairs a corrupt replica from such a snapshot.
   * @returns whether replica verification accepted the snapshot
   */
  takeForced(snapshot: IncomingSnapshot): boolean;
}

/** Timeout of a whole snapshot transfer. */
const FULL_SYNC_MS_MAX = 3_600_000;

/**
 * Snapshot transfers to a standby that cannot catch up from the WAL (a full sync). The primary
 * sends the snapshot; the standby receives and installs it.
 */
export class HaSnapshots extends SnapshotTransfers {
  readonly #deps: HaSnapshotsDeps;
  readonly #host: HaSnapshotsHost;
  /** The full sync in flight, if any. */
  #fetching: { readonly from: NodeId; readonly epoch: Term } | undefined;

  private constructor(deps: HaSnapshotsDeps, host: HaSnapshotsHost, receiver: SnapshotReceiver) {
    super(deps, host, receiver);
    this.#deps = deps;
    this.#host = host;
  }

  static async open(deps: HaSnapshotsDeps, host: HaSnapshotsHost): Promise<HaSnapshots> {
    let made: HaSnapshots | undefined;
    const receiver = await openReceiver(deps, host, (snapshot) => made?.onReceived(snapshot));
    made = new HaSnapshots(deps, host, receiver);
    return made;
  }

  /**
   * Returns transfer options that make the standby install the snapshot even if it has applied
   * later entries. Such entries diverge from the primary's log and must be replaced.
   */
  protected override forced() {
    return { term: this.#host.term(), force: true, configAt: () => null };
  }

  /** HB-10: requests a snapshot from the primary, which responds when the transfer has ended. */
  async fetch(from: NodeId, epoch: Term, minIndex: LogIndex): Promise<void> {
    const fetching = { from, epoch };
    this.#fetching = fetching;
    const connection = this.#host.connection(from);
    const message = { type: MessageType.fullSync, payload: { epoch, min_index: minIndex } };
    const options = { timeoutMs: FULL_SYNC_MS_MAX, priority: "normal" as const };
    await connection?.call(message, options).catch(() => {});
    if (this.#fetching !== fetching) return;
    this.#fetching = undefined;
    this.#host.input({ kind: "copy_failed", from, epoch });
  }

  /**
   * Serves a standby's snapshot request, and responds when the transfer has ended.
   * @throws ReplicationError `NOT_LEADER` | `LAGGING` | `INVALID` | `OVERLOADED`
   */
  async serve(to: NodeId, message: PeerMessage): Promise<PeerMessage> {
    const fields = new PayloadFields(message.payload, "full_sync");
    const epoch = fields.term("epoch");
    const minIndex = fields.index("min_index");
    if (!this.#host.isPrimary() || epoch !== this.#host.term()) {
      throw new ReplicationError("NOT_LEADER", `this node is not primary in epoch ${epoch}`);
    }
    if (this.#host.applied().index < minIndex) {
      throw new ReplicationError("LAGGING", `entry ${minIndex} is not applied here yet`);
    }
    const sent = await this.transfer(to, this.forced());
    if (sent === undefined) {
      throw new ReplicationError("OVERLOADED", "a snapshot transfer is already in progress");
    }
    if (sent.kind === "installed") this.keepFor(to, sent.position.index);
    return { type: MessageType.fullSyncResponse, payload: { outcome: sent.kind } };
  }

  onReceived(snapshot: ReceivedSnapshot): void {
    const { offer, from } = snapshot;
    const fetching = this.#fetching;
    if (fetching?.from === from && fetching.epoch === offer.term) {
      this.#fetching = undefined;
      this.keep(snapshot);
      const { term: epoch, position } = offer;
      this.#host.input({ kind: "copy_received", from, epoch, position });
      return;
    }
    const { index } = offer.position;
    const done = (used: boolean) => this.ended(snapshot, used);
    // Discard a snapshot that nothing waits for, such as one requested before a restart.
    if (!this.#host.takeForced({ index, chunks: () => snapshot.chunks(), done })) void done(false);
  }

  /**
   * HB-11: restores the state machine, then resets the log, each step durable before the next.
   * Startup completes an install that crashed between the two.
   */
  async install(position: Position): Promise<void> {
    const { stateMachine, installing, log } = this.#deps;
    const snapshot = this.take(position);
    if (snapshot === undefined) return;
    try {
      await installing.write(position);
      await stateMachine.restore(snapshot.chunks(), position);
      await this.#host.exclusively(async () => {
        await log.reset(position, position.index);
        this.#host.restored(position);
        // Report the install while the replication protocol is still paused. Otherwise the protocol
        // could persist its old commit index, which does not match the reset log.
        this.#host.input({ kind: "installed", position });
      });
      await installing.clear();
      await this.ended(snapshot, true);
    } catch (error) {
      this.#host.fail(error);
    }
  }
}
