import { type LogIndex, type NodeId, toLogIndex } from "../../base/index.ts";
import { ReplicationError } from "../errors.ts";
import { Router, type RouterDeps } from "../forwarding/index.ts";
import type { SettleRead } from "../mode/mode.ts";
import type { Refusal, Write } from "../mode/tickets.ts";
import type { HaView } from "./core/view.ts";

export interface HaRouterDeps extends Omit<RouterDeps, "leader" | "noLeader" | "confirm"> {
  /** Requests a read index from this node's core. */
  requestIndex(callback: (response: { readonly index: LogIndex } | Refusal) => void): void;
  view(): HaView;
  /**
   * Whether the node supports this project's protocol extensions, such as write forwarding. The
   * other node of a pair may instead run NornicDB, a separate database with only the base protocol.
   */
  isExtended(node: NodeId): boolean;
  isConnected(node: NodeId): boolean;
  /** Adds the primary's address to a `NOT_LEADER` error. */
  withLeader(error: ReplicationError): ReplicationError;
}

/** HB-20, HB-21: routes reads and writes to the primary, forwarding them if this node is a standby. */
export class HaRouter extends Router {
  readonly #deps: HaRouterDeps;
  #leader: NodeId | null = null;

  constructor(deps: HaRouterDeps) {
    super({
      ...deps,
      leader: () => writablePrimary(deps),
      isPaused: () => deps.view().isLeader && writablePrimary(deps) === null,
      noLeader: () => refusalOf(deps),
      confirm: (primary, _read, settle) => confirmRead(deps, primary, settle),
      forReads: {
        leader: () => readablePrimary(deps),
        noLeader: () => new ReplicationError("NO_LEADER", "no primary confirmed the read in time"),
      },
    });
    this.#deps = deps;
  }

  /**
   * Routes writes to the primary. A NornicDB primary does not accept forwarded writes, so they are
   * submitted locally instead, which refuses them at once with `NOT_LEADER`.
   */
  override submit(writes: readonly Write[]): void {
    if (followsNornicDb(this.#deps)) this.#deps.append(writes);
    else super.submit(writes);
  }

  /** HB-40: the error of a read above `ONE`, if the primary has no message that confirms one. */
  unconfirmableRead(): ReplicationError | undefined {
    if (!followsNornicDb(this.#deps)) return undefined;
    const text = "the primary is a NornicDB node, which cannot confirm a read";
    const hint =
      "read from the primary, or accept stale data: NORNICDB_CLUSTER_READ_CONSISTENCY=ONE";
    return new ReplicationError("NO_LEADER", text, { hint });
  }

  /** Retries the waiting requests as soon as another primary serves. Call after each step. */
  followPrimary(): void {
    const { role, isLeader, leaderId } = this.#deps.view();
    const leader = role === "primary" && !isLeader ? null : leaderId;
    if (leader === this.#leader) return;
    this.#leader = leader;
    // The node has not finished reporting this step, and a retry would begin the next one.
    void Promise.resolve().then(() => this.retry());
  }
}

function followsNornicDb({ self, view, isExtended }: HaRouterDeps): boolean {
  const { leaderId } = view();
  return leaderId !== null && leaderId !== self && !isExtended(leaderId);
}

/**
 * The node that accepts writes now. Null if none is known, or if the primary is not ready for
 * writes.
 */
function writablePrimary({ self, view, isExtended, isConnected }: HaRouterDeps): NodeId | null {
  const { role, leaderId, refusal } = view();
  if (role === "primary") return refusal?.code === "NO_LEADER" ? null : self;
  return leaderId !== null && isExtended(leaderId) && isConnected(leaderId) ? leaderId : null;
}

/** A primary serves reads during its switchover. */
function readablePrimary({ self, view, isConnected }: HaRouterDeps): NodeId | null {
  const { leaderId } = view();
  return leaderId === null || leaderId === self || isConnected(leaderId) ? leaderId : null;
}

function confirmRead(deps: HaRouterDeps, primary: NodeId, settle: SettleRead): void {
  const { self, position, requestIndex, sendCommand } = deps;
  if (primary === self) {
    requestIndex((response) =>
      settle(
        "refused" in response ? response.refused : { index: response.index, term: position().term },
      ),
    );
    return;
  }
  void sendCommand(primary, { action: "read index", args: {} }).then((outcome) => {
    if (!(outcome instanceof ReplicationError))
      return settle({ index: toLogIndex(Object(outcome).index), term: position().term });
    const isGone = outcome.code === "COMMIT_UNKNOWN" || outcome.code === "SHUTTING_DOWN";
    settle(isGone ? new ReplicationError("NO_LEADER", outcome.message) : outcome);
  });
}

function refusalOf({ view, withLeader }: HaRouterDeps): ReplicationError {
  const { code, reason } = view().refusal ?? {
    code: "NO_LEADER",
    reason: "no contact with a primary",
  };
  return withLeader(new ReplicationError(code, reason));
}
