import type { JsonValue, NodeId, Position } from "../../../base/index.js";
import type { AdminCommand, SettleRead } from "../../driver/mode.js";
import { ReplicationError } from "../../errors.js";
import type { ReadLevel } from "../../replicator.js";
import type { Membership } from "../core/membership.js";
import type { RaftReads } from "./reads.js";

/**
 * The admin action that makes a voter run a quorum read and return its applied log position. Used
 * for reads at consistency level `ALL`, which every voter must confirm.
 */
export const READ_HERE = "read here";

export interface ReadLevelsDeps {
  readonly self: NodeId;
  readonly reads: RaftReads;
  membership(): Membership;
  /**
   * Returns an error while this node's data differs from the majority's and is being repaired;
   * otherwise undefined. Only local reads (level `ONE` or `LOCAL_ONE`) are served in that state.
   */
  quarantine(): ReplicationError | undefined;
  position(): Position;
  sendCommand(node: NodeId, sendCommand: AdminCommand): Promise<JsonValue | ReplicationError>;
}

/** Dispatches each read according to its consistency level. */
export class ReadLevels {
  readonly #deps: ReadLevelsDeps;

  constructor(deps: ReadLevelsDeps) {
    this.#deps = deps;
  }

  begin(level: ReadLevel, key: string | undefined, settle: SettleRead): void {
    if (level === "ONE" || level === "LOCAL_ONE") {
      settle(this.#deps.position());
      return;
    }
    const quarantine = this.#deps.quarantine();
    if (quarantine !== undefined) settle(quarantine);
    else if (level === "ALL") void this.#readAtAll(key).then(settle);
    else this.#deps.reads.begin(level === "LEADER" ? level : "QUORUM", key, settle);
  }

  /**
   * Runs a quorum read for another node that is serving a read at level `ALL`, and returns the
   * resulting position.
   */
  async here(): Promise<JsonValue> {
    const outcome = this.#deps.quarantine() ?? (await this.#quorumRead(undefined));
    if (outcome instanceof ReplicationError) throw outcome;
    return { index: outcome.index, term: outcome.term };
  }

  /**
   * RB-8: serves a read at level `ALL` by running a quorum read locally, then on every other voter.
   * The later reads get a read index at least as high as the local one, so on success every voter
   * has applied the returned position.
   */
  async #readAtAll(key: string | undefined): Promise<Position | ReplicationError> {
    const { self, membership, sendCommand } = this.#deps;
    const own = await this.#quorumRead(key);
    if (own instanceof ReplicationError) return own;
    const { voters, outgoing } = membership();
    const others = new Set(
      [...voters, ...outgoing].map(({ id }) => id).filter((id) => id !== self),
    );
    const missing = await Promise.all(
      [...others].map(async (id) => {
        const response = await sendCommand(id, { action: READ_HERE, args: {} });
        return response instanceof ReplicationError ? [`${id} (${response.message})`] : [];
      }),
    );
    const names = missing.flat();
    if (names.length === 0) return own;
    const text = `not every voter has confirmed entry ${own.index}: ${names.join(", ")} did not`;
    return new ReplicationError("LAGGING", text, {
      retryAfterMs: 1_000,
      hint: "use level QUORUM, which sees every acknowledged write and needs only a majority",
    });
  }

  #quorumRead(key: string | undefined): Promise<Position | ReplicationError> {
    return new Promise((settle) => this.#deps.reads.begin("QUORUM", key, settle));
  }
}
