/** A statement cannot be interrupted, so only the end of the process frees a writer that it blocks. */

import type { Logger } from "../../pkg/runtime/index.js";
import { killOwnProcess } from "../../pkg/runtime/node/host-process.js";
import type { HostedNode } from "../../pkg/wiring/sqlite/node/application-node.js";

/** How long such a statement may still end by itself. Meanwhile a leader hands over. */
const GRACE_MS = 10_000;

/** UW-2: resolves when a statement has blocked the node for too long after its transaction ended. */
export function whenBlocked({ node: { replicator } }: HostedNode, logger: Logger): Promise<void> {
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout | undefined;
    const onOverdue = (): void => {
      const text =
        "A statement whose transaction has ended still blocks this node, so run ends for a restart. No acknowledged write is lost";
      logger.log("error", "statement_abandoned", text);
      resolve();
    };
    replicator.onEvent(async (event) => {
      if (event.kind !== "state") return;
      // A node that does not respond has failed, which ends `run` too.
      const health = await Promise.resolve(replicator.health()).catch(() => undefined);
      if (health?.problems?.some(({ code }) => code === "statement_abandoned"))
        timer ??= setTimeout(onOverdue, GRACE_MS).unref();
      else {
        clearTimeout(timer);
        timer = undefined;
      }
    });
  });
}

/** Neither the node's `close` nor `process.exit` returns while the writer runs a statement. */
export function killIfInStatement({ node }: HostedNode): void {
  const { running, isServing } = node.connectionDeps.localWriter.statements;
  if (running !== undefined || isServing) killOwnProcess();
}
