// One node of a test server, as a child process. Its argument is a `NodeRequest` in JSON. It prints
// the same `listening` line as nornicd, or the reason why it cannot start.
import { rmSync, writeSync } from "node:fs";
import { messageOf } from "../../pkg/base/message-of.ts";
import { GatedNetwork } from "./gated-network.ts";
import { type NodeOptions, serveNode } from "./serve-node.ts";

export interface NodeRequest extends Omit<NodeOptions, "env"> {
  /** A directory to delete if the parent process dies without closing the node. */
  readonly temporary: string | undefined;
}

/**
 * A command that the parent process sends over IPC: partition the node, reconnect it, or shut it
 * down.
 */
export type NodeCommand = "cut" | "heal" | "close";

const request = JSON.parse(process.argv[2] ?? "") as NodeRequest;
const network = new GatedNetwork();

function exitOrphaned(): never {
  if (request.temporary !== undefined) rmSync(request.temporary, { recursive: true, force: true });
  process.exit();
}

// Ctrl-C reaches the whole process group. The parent decides when the node stops.
process.on("SIGINT", () => {});
process.on("disconnect", exitOrphaned);
if (!process.connected) exitOrphaned();

try {
  const { close, ...listening } = await serveNode({ ...request, env: process.env }, network);
  process.on("message", async (command: NodeCommand) => {
    if (command === "close") await close().finally(() => process.exit());
    else network[command]();
  });
  process.stdout.write(`${JSON.stringify({ event: "listening", ...listening })}\n`);
} catch (error) {
  writeSync(1, `${messageOf(error)}\n`);
  process.exit(1);
}
