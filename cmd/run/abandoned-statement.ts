/** A statement cannot be interrupted, so only the end of the process frees a writer that it blocks. */

import type { Logger } from "../../pkg/runtime/index.ts";
import { killOwnProcess } from "../../pkg/runtime/node/host-process.ts";
import type { HostedNode } from "../../pkg/wiring/sqlite/node/application-node.ts";

/** How long such a statement may still end by itself. Meanwhile a leader hands over. */
const GRACE_MS = 10_000;

/** UW-2, RN-12: watches a statement whose transaction has ended, or whose instance was stopped. */
export class AbandonedStatement {
  readonly #hosted: HostedNode;
  readonly #logger: Logger;
  readonly #overdue = Promise.withResolvers<void>();
  #timer: NodeJS.Timeout | undefined;
  #isStalled = false;

  constructor(hosted: HostedNode, logger: Logger) {
    const { replicator } = hosted.node;
    this.#hosted = hosted;
    this.#logger = logger;
    replicator.onEvent(async (event) => {
      if (event.kind !== "state") return;
      // A node that does not respond has failed, which ends `run` too.
      const health = await Promise.resolve(replicator.health()).catch(() => undefined);
      const codes = health?.problems?.map(({ code }) => code) ?? [];
      this.#isStalled = codes.includes("statement_abandoned") || codes.includes("apply_stalled");
      if (codes.includes("statement_abandoned")) this.startGrace();
      if (this.#isStalled) return;
      clearTimeout(this.#timer);
      this.#timer = undefined;
    });
  }

  /** Resolves when the statement still blocks the node at the end of its grace period. */
  get overdue(): Promise<void> {
    return this.#overdue.promise;
  }

  startGrace(): void {
    if (!this.#isStalled) return;
    this.#timer ??= setTimeout(() => {
      const text =
        "A statement whose caller has ended still blocks this node, so run ends for a restart. No acknowledged write is lost";
      this.#logger.log("error", "statement_abandoned", text);
      this.#overdue.resolve();
    }, GRACE_MS).unref();
  }

  /** Neither the node's `close` nor `process.exit` returns while the writer runs a statement. */
  killIfRunning(): void {
    const { running, isServing } = this.#hosted.node.connectionDeps.localWriter.statements;
    if (this.#isStalled || running !== undefined || isServing) killOwnProcess();
  }
}
