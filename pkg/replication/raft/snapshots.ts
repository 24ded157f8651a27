import type { JsonValue, NodeId, Position, Term } from "../../base/index.js";
import type { LogStore } from "../ports/index.js";
import {
  openReceiver,
  type ReceivedSnapshot,
  type SnapshotReceiver,
  SnapshotTransfers,
  type SnapshotTransfersDeps,
  type SnapshotTransfersHost,
  type TransferOutcome,
} from "../snapshot/index.js";
import type { IncomingSnapshot } from "../verification/index.js";
import type { RaftInput } from "./core/effects.js";
import { type ConfigEntry, encodeMembership } from "./core/membership.js";
import { type MembersFile, neededFrom, toConfigEntry } from "./membership/members-file.js";

export interface RaftSnapshotsDeps extends SnapshotTransfersDeps {
  readonly log: LogStore;
  readonly members: MembersFile;
}

/** The callbacks from `RaftSnapshots` into the Raft node that owns it. */
export interface SnapshotsHost extends SnapshotTransfersHost {
  input(input: RaftInput): void;
  configs(): readonly ConfigEntry[];
  restored(position: Position): void;
  exclusively(body: () => Promise<void>): Promise<void>;
  fail(error: unknown): void;
  /**
   * Passes a snapshot to the replica consistency checker, in case it was sent to repair this node's
   * diverged data. @returns true if the checker takes ownership of the snapshot
   */
  takeForced(snapshot: IncomingSnapshot): boolean;
}

/** Sends snapshots to members that need compacted entries, and installs received snapshots. */
export class RaftSnapshots extends SnapshotTransfers {
  readonly #deps: RaftSnapshotsDeps;
  readonly #host: SnapshotsHost;

  private constructor(deps: RaftSnapshotsDeps, host: SnapshotsHost, receiver: SnapshotReceiver) {
    super(deps, host, receiver);
    this.#deps = deps;
    this.#host = host;
  }

  static async open(deps: RaftSnapshotsDeps, host: SnapshotsHost): Promise<RaftSnapshots> {
    let made: RaftSnapshots | undefined;
    const receiver = await openReceiver(deps, host, (snapshot) => made?.onReceived(snapshot));
    made = new RaftSnapshots(deps, host, receiver);
    return made;
  }

  protected override forced() {
    return { ...this.#offering(this.#host.term()), force: true };
  }

  #offering(term: Term) {
    const configAt = ({ index }: Position) =>
      toJson(this.#host.configs().findLast((config) => config.index <= index));
    return { term, force: false, configAt };
  }

  async send(to: NodeId, term: Term): Promise<void> {
    const sent = await this.transfer(to, this.#offering(term));
    const position = sent === undefined ? null : this.#reached(sent);
    if (position !== null) this.keepFor(to, position.index);
    this.#host.input({ kind: "snapshot_sent", to, term, position });
  }

  #reached(sent: TransferOutcome): Position | null {
    if (sent.kind === "installed") return sent.position;
    if (sent.kind !== "not_needed") return null;
    const term = this.#deps.log.termAt(sent.index);
    return term === undefined ? null : { index: sent.index, term };
  }

  onReceived(snapshot: ReceivedSnapshot): void {
    const { offer, from } = snapshot;
    const { index } = offer.position;
    const done = (used: boolean) => this.ended(snapshot, used);
    const chunks = () => snapshot.chunks();
    if (offer.force && this.#host.takeForced({ index, chunks, done })) return;
    let config: ConfigEntry;
    try {
      config = toConfigEntry(offer.config);
    } catch {
      void done(false);
      return;
    }
    this.keep(snapshot);
    const { term, position } = offer;
    this.#host.input({ kind: "snapshot_received", from, term, position, config });
  }

  /**
   * RA-21: installs a received snapshot. Writes the cluster membership file, the state machine and
   * the log in that order, each durably before the next. After a crash between any two, the next
   * start completes the install.
   */
  async install(position: Position, config: ConfigEntry, keepTail: boolean): Promise<void> {
    const { stateMachine, members, log } = this.#deps;
    const snapshot = this.take(position);
    if (snapshot === undefined) return;
    try {
      const known = this.#host.configs().filter(({ index }) => index < config.index);
      const later = this.#host.configs().filter(({ index }) => index > config.index);
      const configs = [...known, config, ...(keepTail ? later : [])];
      await members.write({ configs, installing: position });
      await stateMachine.restore(snapshot.chunks(), position);
      await this.#host.exclusively(async () => {
        if (!keepTail) await log.reset(position);
        this.#host.restored(position);
        // Report the install to Raft before the log is unlocked. Otherwise Raft's next log write
        // could carry the commit index from before the snapshot.
        this.#host.input({ kind: "installed", position });
      });
      await members.write({ configs: neededFrom(configs, position.index), installing: null });
      await this.ended(snapshot, true);
    } catch (error) {
      this.#host.fail(error);
    }
  }
}

function toJson(config: ConfigEntry | undefined): JsonValue {
  if (config === undefined) return null;
  const text = Buffer.from(encodeMembership(config.membership)).toString("utf8");
  return { index: config.index, membership: JSON.parse(text) as JsonValue };
}
