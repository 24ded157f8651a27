import type { NodeId, Position } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import type { AdminCommand, AdminResult, SettleRead } from "../mode/mode.ts";
import { isLocalLevel, type ReadLevel } from "../replicator.ts";
import type { LeaderReads } from "./leader-reads.ts";

export interface ReadLevelsDeps {
  /** The other nodes that must confirm a read at level `ALL`. */
  replicas(): readonly NodeId[];
  nameOf(id: NodeId): NodeId;
  /** The error for all but local reads while this node's data is being repaired. */
  quarantine(): ReplicationError | undefined;
  position(): Position;
  sendCommand(node: NodeId, command: AdminCommand): Promise<AdminResult>;
}

/** Dispatches each read according to its consistency level. */
export class ReadLevels {
  readonly #deps: ReadLevelsDeps;
  readonly #reads: LeaderReads;

  constructor(deps: ReadLevelsDeps, reads: LeaderReads) {
    this.#deps = deps;
    this.#reads = reads;
  }

  begin(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    if (isLocalLevel(level)) {
      settle(this.#deps.position());
      return;
    }
    const quarantine = this.#deps.quarantine();
    if (quarantine !== undefined) settle(quarantine);
    else if (level === "ALL") void this.#readAtAll(key).then(settle);
    else this.#reads.begin(level === "LEADER" ? level : "QUORUM", key, settle);
  }

  /** Runs a quorum read for another node that is serving a read at level `ALL`. */
  async here(): Promise<Pick<Position, "index" | "term">> {
    const outcome = await this.#quorumRead(undefined);
    if (outcome instanceof ReplicationError) throw outcome;
    return { index: outcome.index, term: outcome.term };
  }

  /**
   * RB-8, HB-22: runs a quorum read locally, then on every other replica. The later reads get an
   * index at least as high as the local one, so on success all have applied the returned position.
   */
  async #readAtAll(key: string | undefined): Promise<Position | ReplicationError> {
    const { replicas, nameOf, sendCommand } = this.#deps;
    const own = await this.#quorumRead(key);
    if (own instanceof ReplicationError) return own;
    const missing = await Promise.all(
      replicas().map(async (id) => {
        const response = await sendCommand(id, { action: "read here", args: {} });
        return response instanceof ReplicationError ? [`${nameOf(id)} (${response.message})`] : [];
      }),
    );
    const names = missing.flat();
    if (names.length === 0) return own;
    const text = `not every node has confirmed entry ${own.index}: ${names.join(", ")} did not`;
    return new ReplicationError("LAGGING", text, {
      retryAfterMs: 1_000,
      hint: "use level QUORUM, which sees every acknowledged write without waiting for all nodes",
    });
  }

  #quorumRead(key: string | undefined): Promise<Position | ReplicationError> {
    return new Promise((settle) => this.begin("QUORUM", key, settle));
  }
}
