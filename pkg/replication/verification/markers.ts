import type { LogIndex, NodeId } from "../../base/index.ts";
import type { Clock, Timers } from "../../runtime/index.ts";
import { ReplicationError } from "../errors.ts";
import type { Write, WriteResult } from "../mode/tickets.ts";
import { VERIFY_LIMITS } from "./core/limits.ts";
import type { Marker } from "./core/messages.ts";
import type { MarkerRequest } from "./rounds.ts";
import { encodeMarker, FULL_SUFFIX } from "./wire.ts";

export interface MarkersDeps {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly timers: Timers;
  leads(): boolean;
  leader(): NodeId | null;
  append(write: Write): void;
}

/** Proposes markers, and tracks them until this node has applied them. */
export class Markers {
  readonly #deps: MarkersDeps;
  readonly #open = new Map<string, PromiseWithResolvers<LogIndex>>();
  #last = 0;
  #closed = false;

  constructor(deps: MarkersDeps) {
    this.#deps = deps;
  }

  /**
   * Resolves with the marker's index when this node has applied it.
   * @throws ReplicationError if the marker is refused or times out; it may still be applied later
   */
  async propose(request: MarkerRequest, isFull = false): Promise<LogIndex> {
    const { self, clock, timers } = this.#deps;
    this.#checkLeads();
    this.#last += 1;
    const id = `${self}-${clock.wallMs()}-${this.#last}${isFull ? FULL_SUFFIX : ""}`;
    const marked = Promise.withResolvers<LogIndex>();
    this.#open.set(id, marked);
    const onAnswer = (answer: WriteResult) => {
      if ("refused" in answer) marked.reject(answer.refused);
    };
    const giveUp = timers.after(VERIFY_LIMITS.reachMsMax, () =>
      marked.reject(new ReplicationError("NO_QUORUM", "the marker was not applied in time")),
    );
    const marker = { id, ...request } as Marker;
    try {
      this.#deps.append({ kind: "marker", payload: encodeMarker(marker), onResult: onAnswer });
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
    if (this.#deps.leads()) return;
    const leader = this.#deps.leader();
    throw leader === null || leader === this.#deps.self
      ? new ReplicationError("NO_LEADER", "no leader is known")
      : new ReplicationError("NOT_LEADER", `${leader} leads`);
  }
}
