import { fileURLToPath } from "node:url";
import { type ProcessOptions, type Server, StartError } from "./launcher/index.ts";
import type { NodeCommand, NodeRequest } from "./node-process.ts";

/**
 * Returns the launcher options that run one test node (`node-process.ts`) as a child process. The
 * child does not inherit the caller's `NORNICDB_*` environment variables.
 */
export function nodeProgram(request: NodeRequest): ProcessOptions {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("NORNICDB_"));
  return {
    program: fileURLToPath(new URL("./node-process.js", import.meta.url)),
    args: [JSON.stringify(request)],
    inherited: { ...Object.fromEntries(inherited), NODE_OPTIONS: "" },
    stderr: "inherit",
    ipc: true,
  };
}

/** Rethrows a failed start with the reason that the node printed. */
export function explainStartError(error: unknown): never {
  if (!(error instanceof StartError)) throw error;
  throw new Error(`the test server cannot start: ${error.output || error.message}`);
}

export function sendCommand({ process: child }: Server, command: NodeCommand): void {
  if (child.connected) child.send(command);
}

/** Shuts the node down cleanly. It uses a message because Windows has no SIGTERM. */
export async function closeNode(server: Server): Promise<void> {
  sendCommand(server, "close");
  await server.exited;
}
