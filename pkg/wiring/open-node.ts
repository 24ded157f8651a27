/** The steps by which every entry point, and `nornicd`, opens a node. */

import { closeAllInOrder } from "../base/index.ts";
import { once } from "../base/once.ts";
import type { Config } from "../config/index.ts";
import { directoriesIn } from "../data-dir/layout.ts";
import { pendingRejoin, rejoinIfPending } from "../data-dir/rejoin.ts";
import { clearStartFailure, recordStartFailure } from "../data-dir/start-failure.ts";
import type { AnyReplicator } from "../replication/client/index.ts";
import { ReplicationError } from "../replication/errors.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { FileLock, Logger, Network } from "../runtime/index.ts";
import { createReplicatorOn, type NodeOptions } from "./create-replicator.ts";
import type { StateKind } from "./kinds/state-kind.ts";
import { lockDirectories } from "./lock-directories.ts";
import { type NodeSystem, nodeSystem } from "./node-system.ts";

/**
 * Locks the data directory and completes a pending rejoin; `open` may then open the state. The lock
 * is released if `open` fails, and otherwise by `unlock`, which is idempotent.
 */
export async function openNode<Node>(
  config: Config,
  { logger, network }: { readonly logger: Logger; readonly network?: Network | undefined },
  open: (system: NodeSystem, unlock: () => void) => Promise<Node>,
): Promise<Node> {
  if (config.witness) {
    throw new ReplicationError("INVALID", "a witness stores no data and has no state machine", {
      field: "NORNICDB_WITNESS",
      hint: "run it with nornicd --witness",
    });
  }
  const system = { ...nodeSystem(), ...(network && { network }) };
  const directories = directoriesIn(config);
  let lock: FileLock | undefined;
  const unlock = (): void => {
    lock?.release();
    lock = undefined;
  };
  try {
    lock = await lockDirectories(directories, system, logger, config.lockTimeoutMs);
    clearStartFailure(config.dataDir);
    if (pendingRejoin(directories, system.fileSystem) === "requested")
      await (await import("./salvage-superseded.ts")).salvageSuperseded(config, system);
    await rejoinIfPending(directories, system, logger);
    return await open(system, unlock);
  } catch (error) {
    recordStartFailure(config.dataDir, error);
    unlock();
    throw error;
  }
}

/** A replicator around an open state machine. */
export interface Replica {
  readonly replicator: AnyReplicator;
  start(): Promise<void>;
  /** Closes both, whether or not the replicator has started, and calls `onClosed`. Idempotent. */
  close(): Promise<void>;
}

/** Builds the replicator of an open state machine for `use`, and closes both if that fails. */
export async function withReplica<Node>(
  system: NodeSystem,
  config: Config,
  machine: StateMachine,
  options: NodeOptions & { readonly kind: StateKind; readonly onClosed?: () => void },
  use: (replica: Replica) => Promise<Node>,
): Promise<Node> {
  let built: AnyReplicator | undefined;
  let isHandedOver = false;
  // Once started, the replicator owns the state machine and closes it on shutdown.
  const close = once(() =>
    closeAllInOrder([
      () => built?.shutdown(),
      () => (isHandedOver ? undefined : machine.close()),
      () => options.onClosed?.(),
    ]),
  );
  try {
    const replicator = createReplicatorOn(system, config, machine, options);
    built = replicator;
    const start = (): Promise<void> => {
      isHandedOver = true;
      return replicator.start();
    };
    return await use({ replicator, start, close });
  } catch (error) {
    await close().catch(() => {});
    throw error;
  }
}
