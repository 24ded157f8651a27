import type { Config } from "../../../config/index.ts";
import { Secret } from "../../../config/secret.ts";
import type { CheckedDefinition } from "../../../sqlite/api/definition.ts";
import type { BlockingPort } from "../../../sqlite/blocking-port.ts";
import type { FromNodeThread, ToNodeThread } from "../../../sqlite/remote/protocol.ts";
import type { CreateReplicatorOptions } from "../../replicator-options.ts";
import type { ApplicationSettings } from "../application-settings.ts";
import type { NodeLocation } from "../client-variables.ts";

interface PackedNode {
  /** From `packConfig`. */
  readonly config: unknown;
  readonly definition: Omit<CheckedDefinition, "transactions">;
}

/** The thread runs the node of `openSqlite`. */
export interface HandleRole extends PackedNode {
  readonly kind: "handle";
  readonly limits: CreateReplicatorOptions["limits"];
  readonly forwardsMetrics: boolean;
  readonly functionNames: readonly string[];
  readonly functionPort: BlockingPort;
}

/** The thread connects the drivers to the machine's node. */
export interface DriversRole extends NodeLocation {
  readonly kind: "drivers";
  readonly isMainThread: boolean;
  readonly launch: string | undefined;
  /** Shared: 1 while the application's thread reads the replica. */
  readonly isReading: Uint8Array;
  /** With these settings, it starts the node if none runs. */
  readonly host: (PackedNode & Pick<ApplicationSettings, "warnings" | "files">) | undefined;
}

export interface NodeThreadData {
  readonly channel: BlockingPort;
  readonly role: HandleRole | DriversRole;
}

export type Post = (message: FromNodeThread) => void;

/** A role, once it has loaded. */
export interface RunningRole {
  onMessage(message: ToNodeThread): void;
}

/** The value of a `Secret` is private, so a structured clone would lose it. */
export function packConfig(config: Config): unknown {
  return mapObjects(config, (value) =>
    value instanceof Secret ? { $secret: value.reveal() } : undefined,
  );
}

export function unpackConfig(packed: unknown): Config {
  return mapObjects(packed, (value) =>
    "$secret" in value ? new Secret(String(value.$secret)) : undefined,
  ) as Config;
}

function mapObjects(value: unknown, replace: (value: object) => object | undefined): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => mapObjects(item, replace));
  return (
    replace(value) ??
    Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapObjects(item, replace)]))
  );
}
