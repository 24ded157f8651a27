import { statSync } from "node:fs";
import { fill } from "./fill.ts";
import { spawnServer } from "./launcher/index.ts";
import type { NodeRequest } from "./node-process.ts";
import { closeNode, explainStartError, nodeProgram } from "./node-program.ts";
import type { StartTestServerOptions, TestServer } from "./test-server.ts";

/**
 * Starts a single-node test server.
 * @param remove - deletes the data directory if it is temporary
 */
export async function startOne(
  options: StartTestServerOptions,
  folder: string,
  remove: () => void,
): Promise<TestServer> {
  const { cypher, snapshot, boltPort = 0, httpPort = 0 } = options;
  const nodeOptions = {
    settings: {
      data_dir: folder,
      "bolt.enabled": "true",
      "bolt.addr": `127.0.0.1:${boltPort}`,
      "http.addr": `127.0.0.1:${httpPort}`,
    },
    snapshot,
  };
  const node = isSandbox()
    ? await startChild({
        ...nodeOptions,
        temporary: options.dataDir === undefined ? folder : undefined,
      })
    : await (await import("./serve-node.ts")).serveNode(nodeOptions);
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= node.close().finally(remove);
    return closing;
  };
  try {
    await fill(node.http, cypher);
  } catch (error) {
    await close();
    throw error;
  }
  return { bolt: node.bolt, http: node.http, close, [Symbol.asyncDispose]: close };
}

async function startChild(request: NodeRequest) {
  const server = await spawnServer(nodeProgram(request)).ready.catch(explainStartError);
  return { bolt: server.listening.bolt ?? "", http: server.url, close: () => closeNode(server) };
}

/**
 * Detects a test runner such as Jest that runs tests in a separate realm, where errors thrown by
 * Node.js are not instances of `Error`. Such a runner may not support `import()`, so the server is
 * started in a child process.
 */
function isSandbox(): boolean {
  try {
    statSync("");
    return false;
  } catch (error) {
    return !(error instanceof Error);
  }
}
