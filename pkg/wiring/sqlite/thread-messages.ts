import type { Config } from "../../config/index.js";
import { Secret } from "../../config/secret.js";
import type { BlockingPort } from "../../sqlite/blocking-port.js";
import type { CheckedDefinition } from "../../sqlite/definition.js";
import type { FromNodeThread, Response } from "../../sqlite/remote/protocol.js";
import type { CreateReplicatorOptions } from "../replicator-options.js";
import type { FromWorker } from "../worker-messages.js";

export interface NodeThreadData {
  /** From `packConfig`. */
  readonly config: unknown;
  readonly definition: Omit<CheckedDefinition, "transactions">;
  readonly limits: CreateReplicatorOptions["limits"];
  readonly forwardsMetrics: boolean;
  readonly functionNames: readonly string[];
  readonly functionPort: BlockingPort;
}

export type NodeThreadMessage =
  | FromNodeThread
  | Extract<FromWorker, { kind: "log" | "metric_updates" }>
  | ({ readonly kind: "opened" } & Response)
  | { readonly kind: "stopped" };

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

export interface DriverThreadData extends Pick<NodeThreadData, "config" | "definition" | "limits"> {
  readonly channel: BlockingPort;
}
