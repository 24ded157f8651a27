import { isSupportedNode, NODE_MIN } from "../pkg/runtime/node/node-version.ts";
import { EXIT } from "./exit-codes.ts";

/**
 * Ends the process on an older Node.js, with the exit code after which a service is not restarted.
 * Call it before the program is imported, because loading it can already fail there.
 */
export function requireSupportedNode(program: string): void {
  const { node } = process.versions;
  if (isSupportedNode(node)) return;
  process.stderr.write(
    `${program}: Node.js ${node} is too old, so nothing was started; install Node.js ${NODE_MIN} or later\n`,
  );
  process.exit(EXIT.configuration);
}
