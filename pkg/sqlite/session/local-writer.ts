import type { Position } from "../../base/index.ts";
import type { AnyReplicator } from "../../replication/client/index.ts";
import type { RuntimeDeps } from "../../runtime/index.ts";
import type { Remote } from "../../threads/thread-calls.ts";
import type { LocalBegin } from "../format/gate-protocol.ts";
import { LOCAL_RULES } from "../format/local-rules.ts";
import { SQLITE_LIMITS } from "../limits.ts";
import type { StatementCounter } from "../statement-counter.ts";
import type { LocalHandlers } from "../writer/local-transactions.ts";

interface LocalWriterDeps extends Pick<RuntimeDeps, "clock" | "timers"> {
  readonly replicator: Pick<AnyReplicator, "read">;
  readonly calls: Pick<Remote<LocalHandlers>, "call" | "tell">;
  readonly statements: StatementCounter;
  position(): Position;
  /** False while the file may differ from the leader's, or the node does not serve. */
  isTrusted(): boolean;
}

/** In the node's thread: the node's own writer, on which its transactions run if they can. */
export class LocalWriter {
  readonly calls: LocalWriterDeps["calls"];
  readonly statements: StatementCounter;
  readonly #deps: LocalWriterDeps;
  /** Until then, no transaction waits for this node to catch up. */
  #lagsUntilMs = 0;

  constructor(deps: LocalWriterDeps) {
    this.#deps = deps;
    this.calls = deps.calls;
    this.statements = deps.statements;
  }

  hasApplied(index: number): boolean {
    return LOCAL_RULES.hasCaughtUp(this.#deps.position(), index);
  }

  /**
   * LT-3: gives up soon, because all other writers of the cluster wait meanwhile.
   * @returns the last command that the transaction sees; undefined if it must run on the leader
   */
  async begin(request: LocalBegin): Promise<number | undefined> {
    const { clock, timers, replicator } = this.#deps;
    const { catchUpMs, laggingMs } = SQLITE_LIMITS;
    const isBehind = !this.hasApplied(request.granted.index);
    // That statement has lost its lock, and may be endless.
    if (this.statements.running !== undefined) return undefined;
    if (!this.#deps.isTrusted()) return undefined;
    if (isBehind && clock.monotonicMs() < this.#lagsUntilMs) return undefined;
    const result = Promise.withResolvers<number | undefined>();
    let isLate = false;
    // A node that is not behind waits only for its writer, which may be in a sync.
    const cancel = timers.after(isBehind ? catchUpMs : laggingMs, () => {
      isLate = true;
      this.#lagsUntilMs = clock.monotonicMs() + laggingMs;
      this.calls.tell("endLocal", [request.id]);
      result.resolve(undefined);
    });
    const begin = async (): Promise<number | undefined> => {
      // Without a barrier, this node would learn the commit index only from the next heartbeat.
      if (isBehind) await replicator.read("LEADER");
      return isLate ? undefined : this.calls.call("beginLocal", [request]);
    };
    // The leader reports the same error, or does not have it.
    begin().then(result.resolve, () => result.resolve(undefined));
    return result.promise.finally(cancel);
  }
}
