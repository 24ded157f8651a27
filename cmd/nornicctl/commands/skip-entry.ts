import type { LoadedConfig } from "../../../pkg/config/index.ts";
import { decodeLoggedCommand } from "../../../pkg/state-machine/decode-entry.ts";
import { nodeSystem } from "../../../pkg/wiring/node-system.ts";
import { skipEntry } from "../../../pkg/wiring/skip/skip-entry.ts";
import { EXIT } from "../../exit-codes.ts";
import { type CommandResult, table } from "../output.ts";
import { nodeDirectories } from "./set-aside.ts";

const WAIT_MS = 15_000;
const FORCED_WAIT_MS = 3_000;
const COMMAND_BYTES_SHOWN = 200;
export const AFTER_WAIVER =
  "start this node if it has stopped; running nodes continue by themselves";

export interface SkipEntryOptions {
  readonly force?: boolean;
  /** In milliseconds. */
  readonly wait?: number;
}

export async function skipFailedEntry(
  loaded: LoadedConfig,
  index: number,
  { force = false, wait }: SkipEntryOptions,
): Promise<CommandResult> {
  nodeDirectories(loaded);
  const waitMs = wait ?? (force ? FORCED_WAIT_MS : WAIT_MS);
  const { entry, unconfirmed, isWaived } = await skipEntry(nodeSystem(), loaded.config, index, {
    force,
    waitMs,
  });
  const decoded = decodeLoggedCommand(entry);
  const command = decoded?.data.toString("utf8", 0, COMMAND_BYTES_SHOWN) ?? null;
  const rows = [
    ["skipped", `entry ${index}${isWaived ? ", and the later commands that throw" : ""}`],
    ["command", command ?? "a migration; start the previous release, or it is tried again"],
    ...unconfirmed.map((name) => [name, "not confirmed; start it after this node"]),
  ];
  const next = isWaived ? AFTER_WAIVER : "restart the nodes that failed or stalled";
  return {
    exit: EXIT.ok,
    json: { index, request_id: decoded?.requestId ?? null, command, unconfirmed },
    text: `${table(rows)}next: ${next}\n`,
  };
}
