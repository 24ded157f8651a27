import { mkdtempSync, rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { OptionChecker } from "../../pkg/replication/options/checker.ts";
import { ANY } from "../../pkg/replication/options/rules.ts";
import { warningLogger } from "../../pkg/runtime/node/warning-logger.ts";
import type {
  StartTestClusterOptions,
  StartTestServerOptions,
  TestCluster,
  TestServer,
} from "./test-server.ts";

const OPTIONS = new OptionChecker<StartTestServerOptions & StartTestClusterOptions>({
  cypher: ANY,
  snapshot: ANY,
  dataDir: ANY,
  boltPort: ANY,
  httpPort: ANY,
  nodes: ANY,
  seed: ANY,
});

/**
 * Starts a single node or a cluster with a new database, serving Bolt and HTTP on free ports.
 * @example
 * ```ts
 * import { startTestServer } from "nornic-replication/testing";
 *
 * const cluster = await startTestServer({ nodes: 3 });
 * await cluster.kill();
 * console.log(`${await cluster.leader()} now serves ${cluster.bolt}`);
 * await cluster.close();
 * ```
 */
export function startTestServer(options: StartTestClusterOptions): Promise<TestCluster>;
export function startTestServer(options?: StartTestServerOptions): Promise<TestServer>;
export async function startTestServer(
  given?: StartTestServerOptions | StartTestClusterOptions,
): Promise<TestServer> {
  const options = OPTIONS.check(given, warningLogger());
  const folder = options.dataDir ?? mkdtempSync(path.join(temporaryRoot(), "nornic-test-"));
  const remove = () => {
    if (options.dataDir === undefined) rmSync(folder, { recursive: true, force: true });
  };
  try {
    if (options.nodes !== undefined) {
      const { startCluster } = await import("./test-cluster.ts");
      return await startCluster(options, folder, remove);
    }
    const { startOne } = await import("./one-node.ts");
    return await startOne(options, folder, remove);
  } catch (error) {
    remove();
    throw error;
  }
}

const MEMORY = "/dev/shm";
const MEMORY_BYTES_MIN = 1024 ** 3;

/** Prefers tmpfs if it has enough free space, so that tests do not wait for fsync. */
function temporaryRoot(): string {
  if (process.env.TMPDIR !== undefined) return tmpdir();
  try {
    const { bavail, bsize } = statfsSync(MEMORY);
    return bavail * bsize >= MEMORY_BYTES_MIN ? MEMORY : tmpdir();
  } catch {
    return tmpdir();
  }
}
