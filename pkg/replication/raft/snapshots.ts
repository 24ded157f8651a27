import type { JsonValue, NodeId, Position, Term } from "../../base/index.ts";
import {
  type ReceivedSnapshot,
  SnapshotTransfers,
  type SnapshotTransfersDeps,
  type SnapshotTransfersHost,
  type TransferOutcome,
} from "../snapshot/index.ts";
import type { RaftInput } from "./core/effects.ts";
import { type ConfigEntry, encodeMembership } from "./core/membership.ts";
import { type MembersFile, neededFrom, toConfigEntry } from "./membership/members-file.ts";

export interface RaftSnapshotsDeps extends SnapshotTransfersDeps {
  readonly members: MembersFile;
}

export interface SnapshotsHost extends SnapshotTransfersHost<RaftInput> {
  configs(): readonly ConfigEntry[];
}

/** Sends snapshots to members that need compacted entries, and installs received snapshots. */
export class RaftSnapshots extends SnapshotTransfers {
  readonly #deps: RaftSnapshotsDeps;
  readonly #host: SnapshotsHost;

  constructor(deps: RaftSnapshotsDeps, host: SnapshotsHost) {
    super(deps, host);
    this.#deps = deps;
    this.#host = host;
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

  protected override onReceived(snapshot: ReceivedSnapshot): void {
    const { offer, from } = snapshot;
    if (offer.force && this.offerForRepair(snapshot)) return;
    let config: ConfigEntry;
    try {
      config = toConfigEntry(offer.config);
    } catch {
      void this.ended(snapshot, false);
      return;
    }
    this.keep(snapshot);
    const { term, position } = offer;
    this.#host.input({ kind: "snapshot_received", from, term, position, config });
  }

  install(position: Position, config: ConfigEntry, keepTail: boolean): Promise<void> {
    const { members, log } = this.#deps;
    const known = this.#host.configs().filter(({ index }) => index < config.index);
    const later = this.#host.configs().filter(({ index }) => index > config.index);
    const configs = [...known, config, ...(keepTail ? later : [])];
    return this.installWith(position, {
      begin: () => members.write({ configs, installing: position }),
      resetLog: () => (keepTail ? undefined : log.reset(position)),
      end: () => members.write({ configs: neededFrom(configs, position.index), installing: null }),
    });
  }
}

function toJson(config: ConfigEntry | undefined): JsonValue {
  if (config === undefined) return null;
  const text = Buffer.from(encodeMembership(config.membership)).toString("utf8");
  return { index: config.index, membership: JSON.parse(text) as JsonValue };
}
