import type { Config } from "../config/index.js";
import type { AnyReplicator } from "../replication/client/index.js";
import type { StateMachine } from "../replication/ports/index.js";
import { toLogger, type WithAnyLogger } from "../runtime/index.js";
import type { WriterPortSource } from "../state-machine/state-machine-port.js";
import { type CreateReplicatorOptions, createReplicatorOn } from "../wiring/create-replicator.js";
import { nodeSystem } from "../wiring/node-system.js";
import { kindOf } from "./kind-of.js";

/**
 * Builds the replicator of the configured mode. It takes ownership of the state machine, which
 * `shutdown` closes. No I/O happens before `start`.
 * @throws ReplicationError `INVALID` for `multi_region` on a storage without multi-region support
 */
export function createReplicator(
  config: Config,
  storage: StateMachine & Partial<WriterPortSource>,
  given: WithAnyLogger<CreateReplicatorOptions> = {},
): AnyReplicator {
  const options = { ...given, logger: toLogger(given.logger), kind: kindOf(storage) };
  const system = nodeSystem();
  const { network = system.network } = options;
  return createReplicatorOn({ ...system, network }, config, storage, options);
}
