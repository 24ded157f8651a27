import { underLandlock } from "../../pkg/runtime/node/landlock.ts";
import {
  type ProcessExit,
  ProcessGroup,
  type ProcessGroupOptions,
} from "../../pkg/runtime/node/process-group.ts";
import { withPreload } from "../../pkg/wiring/sqlite/preload-option.ts";

interface StartOptions extends ProcessGroupOptions {
  /** If set, the kernel refuses every write to another path. */
  readonly granted?: readonly string[] | undefined;
}

/** Starts the command with the preload, which every Node.js process below it inherits. */
export function startCommand(
  command: readonly string[],
  variables: Readonly<Record<string, string>>,
  { granted, ...options }: StartOptions = {},
): ProcessGroup {
  const given = { ...process.env, ...variables };
  const env = { ...given, NODE_OPTIONS: withPreload(given.NODE_OPTIONS) };
  const [program, environment] = granted ? underLandlock(granted, command, env) : [command, env];
  return new ProcessGroup(program, environment, options);
}

/** Continues a sentence whose subject is the command. */
export function describeExit(exit: ProcessExit): string {
  if ("code" in exit) return `exited with code ${exit.code}`;
  if ("signal" in exit) return `was ended by ${exit.signal}`;
  return `could not be started (${exit.error.message})`;
}
