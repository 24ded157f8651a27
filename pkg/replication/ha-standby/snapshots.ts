import type { LogIndex, NodeId, Position, Term } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { MessageType, type PeerMessage } from "../ports/index.ts";
import {
  type ReceivedSnapshot,
  SnapshotTransfers,
  type SnapshotTransfersDeps,
  type SnapshotTransfersHost,
} from "../snapshot/index.ts";
import { PayloadFields } from "../wire/index.ts";
import type { HaInput } from "./core/effects.ts";
import type { InstallMarker } from "./install-marker.ts";

export interface HaSnapshotsDeps extends SnapshotTransfersDeps {
  readonly installing: InstallMarker;
}

export interface HaSnapshotsHost extends SnapshotTransfersHost<HaInput> {
  isPrimary(): boolean;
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
  /** The last snapshot that arrived without a request, and was presumed to be for a repair. */
  #unrequested: ReceivedSnapshot | undefined;

  constructor(deps: HaSnapshotsDeps, host: HaSnapshotsHost) {
    super(deps, host);
    this.#deps = deps;
    this.#host = host;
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
    if (this.#unrequested !== undefined) await this.#reclaim(this.#unrequested, epoch);
    if (this.#fetching !== fetching) return;
    const connection = this.#host.connection(from);
    const message = { type: MessageType.fullSync, payload: { epoch, min_index: minIndex } };
    const options = { timeoutMs: FULL_SYNC_MS_MAX, priority: "normal" as const };
    await connection?.call(message, options).catch(() => {});
    if (this.#fetching !== fetching) return;
    this.#fetching = undefined;
    this.#host.input({ kind: "copy_failed", from, epoch });
  }

  /** A transfer that began before this node restarted can end between two of its requests. */
  async #reclaim(snapshot: ReceivedSnapshot, epoch: Term): Promise<void> {
    this.#unrequested = undefined;
    if (!this.#host.withdrawFromRepair()) return;
    // Let the core finish the step that requested the snapshot.
    await Promise.resolve();
    const { term, position } = snapshot.offer;
    const isFromPrimary = snapshot.from === this.#fetching?.from && term === epoch;
    if (isFromPrimary && position.index >= this.#deps.log.last.index) this.onReceived(snapshot);
    else await this.ended(snapshot, false);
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

  protected override onReceived(snapshot: ReceivedSnapshot): void {
    const { offer, from } = snapshot;
    const fetching = this.#fetching;
    if (fetching?.from === from && fetching.epoch === offer.term) {
      this.#fetching = undefined;
      this.keep(snapshot);
      const { term: epoch, position } = offer;
      this.#host.input({ kind: "copy_received", from, epoch, position });
      return;
    }
    if (this.offerForRepair(snapshot)) this.#unrequested = snapshot;
    else void this.ended(snapshot, false);
  }

  install(position: Position): Promise<void> {
    const { installing, log } = this.#deps;
    return this.installWith(position, {
      begin: () => installing.write(position),
      resetLog: () => log.reset(position, position.index),
      end: () => installing.clear(),
    });
  }
}
