import {
  type ProcessExit,
  ProcessGroup,
  type ProcessGroupOptions,
} from "../../pkg/runtime/node/process-group.ts";
import { withPreload } from "../../pkg/wiring/sqlite/preload-option.ts";

/** Starts the command with the preload, which every Node.js process below it inherits. */
export function startCommand(
  command: readonly string[],
  variables: Readonly<Record<string, string>>,
  options?: ProcessGroupOptions,
): ProcessGroup {
  const env = { ...process.env, ...variables };
  return new ProcessGroup(
    command,
    { ...env, NODE_OPTIONS: withPreload(env.NODE_OPTIONS) },
    options,
  );
}

/** Continues a sentence whose subject is the command. */
export function describeExit(exit: ProcessExit): string {
  if ("code" in exit) return `exited with code ${exit.code}`;
  if ("signal" in exit) return `was ended by ${exit.signal}`;
  return `could not be started (${exit.error.message})`;
}
