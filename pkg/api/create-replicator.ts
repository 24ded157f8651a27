import type { AnyReplicator } from "../replication/client/index.ts";
import type { StateMachine } from "../replication/ports/index.ts";
import type { WriterPortSource } from "../state-machine/state-machine-port.ts";
import { createReplicatorOn } from "../wiring/create-replicator.ts";
import { nodeSystem } from "../wiring/node-system.ts";
import {
  type NodeSource,
  type OpenOptions,
  readArguments,
  toConfig,
} from "../wiring/settings/config-sources.ts";
import { kindOf } from "./kind-of.ts";

/**
 * Builds the replicator of the configured mode. It takes ownership of the state machine, which
 * `shutdown` closes. The data directory is not touched before `start`, and is not locked.
 * @throws ReplicationError `INVALID` for `multi_region` on a storage without multi-region support
 */
export function createReplicator(
  source: NodeSource,
  storage: StateMachine & Partial<WriterPortSource>,
  more?: OpenOptions,
): AnyReplicator {
  const options = { ...readArguments(source, more, {}), kind: kindOf(storage) };
  const system = nodeSystem();
  const { network = system.network } = options;
  return createReplicatorOn({ ...system, network }, toConfig(options), storage, options);
}
