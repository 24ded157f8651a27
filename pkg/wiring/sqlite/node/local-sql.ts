import type { RequestListener } from "node:http";
import type { Config } from "../../../config/index.ts";
import { limitsWithin } from "../../../hrana/limits.ts";
import { HranaServer } from "../../../hrana/server.ts";
import { heapLimitBytes } from "../../../runtime/node/thread-limits.ts";
import { threadProgram } from "../../../runtime/node/threads.ts";
import { ReaderProcesses } from "../../../sqlite/listener/reader-process/reader-processes.ts";
import type { SqliteNode, SqliteNodeDeps } from "../../../sqlite/node/sqlite-node.ts";

/** Serves `nornicctl sql` and `export` on the socket in the data directory, until the node stops. */
export function serveLocalSql(
  node: SqliteNode,
  deps: SqliteNodeDeps,
  config: Config,
): RequestListener {
  const { machine } = deps;
  // An operator's slow query must not block the node's thread.
  const readers = new ReaderProcesses({
    ...deps,
    file: node.path,
    program: threadProgram("sqlite-reader-worker", import.meta.url),
    timeoutMs: config.query.timeoutMs,
    resultRoom: () => server.resultRoom,
  });
  machine.otherReaders.add(readers);
  const server: HranaServer = new HranaServer({
    ...deps,
    source: { connect: (options) => node.connectOn(readers, options) },
    limits: limitsWithin(heapLimitBytes()),
    authentication: { kind: "none" },
    nodeId: config.nodeId ?? "this node",
    // It never listens. The admin routes serve the probes, and a stream never leaves this node.
    address: { host: "localhost", port: 0 },
    probed: { checks: async () => [] },
    members: undefined,
    flagStore: undefined,
    isStarting: () => false,
  });
  machine.feed.listeners.add(() => machine.feed.isClosed && void server.close());
  return (request, response) => server.serve(request, response);
}
