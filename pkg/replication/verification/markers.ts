import { type Deferred, deferred, type LogIndex, type NodeId } from "../../base/index.js";
import type { Clock, Timers } from "../../runtime/index.js";
import type { Answer, Write } from "../driver/tickets.js";
import { ReplicationError } from "../errors.js";
import { VERIFY_LIMITS } from "./core/limits.js";
import type { Marker } from "./core/messages.js";
import type { Wish } from "./rounds.js";
import { encodeMarker } from "./wire.js";

export interface MarkersParts {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  leads(): boolean;
  leader(): NodeId | null;
  append(write: Write): void;
}

/** Proposes marker entries, and tracks them until this node has applied them. */
export class Markers {
  readonly #parts: MarkersParts;
  readonly #open = new Map<string, Deferred<LogIndex>>();
  #last = 0;
  #closed = false;

  constructor(parts: MarkersParts) {
    this.#parts = parts;
  }

  /**
   * Resolves with the marker's index when this node has applied it.
   * @throws ReplicationError if the marker is refused or times out; it may still be applied later
   */
  async propose(wish: Wish): Promise<LogIndex> {
    const { self, clock, timers } = this.#parts;
    this.#checkLeads();
    this.#last += 1;
    const id = `${self}-${clock.wallMs()}-${this.#last}`;
    const marked = deferred<LogIndex>();
    this.#open.set(id, marked);
    const onAnswer = (answer: Answer) => {
      if ("refused" in answer) marked.reject(answer.refused);
    };
    const giveUp = timers.after(VERIFY_LIMITS.reachMsMax, () =>
      marked.reject(new ReplicationError("NO_QUORUM", "the marker was not applied in time")),
    );
    const marker = { id, ...wish } as Marker;
    try {
      this.#parts.append({ kind: "marker", payload: encodeMarker(marker), onAnswer });
      return await marked.promise;
    } finally {
      giveUp();
      this.#open.delete(id);
    }
  }

  applied(id: string, index: LogIndex): void {
    this.#open.get(id)?.resolve(index);
  }

  close(): void {
    this.#closed = true;
    const gone = new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    for (const marked of this.#open.values()) marked.reject(gone);
  }

  #checkLeads(): void {
    if (this.#closed) throw new ReplicationError("SHUTTING_DOWN", "this node is stopping");
    if (this.#parts.leads()) return;
    const leader = this.#parts.leader();
    throw leader === null || leader === this.#parts.self
      ? new ReplicationError("NO_LEADER", "no leader is known")
      : new ReplicationError("NOT_LEADER", `${leader} leads`);
  }
}
