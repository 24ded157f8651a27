import {
  type ApplicationStatus,
  BLOCKED_MS,
  blockedText,
} from "../../../replication/client/application-status.ts";
import { PortWatch, portOf } from "../../../runtime/node/listening-port.ts";
import { systemTimers } from "../../../runtime/node/time.ts";
import { delay } from "../../../runtime/time.ts";
import type { LocalClients } from "../../../sqlite/drivers/server/clients.ts";

const PORT_POLL_MS = 250;

/**
 * The status of an application that has started its node itself, without `run`.
 * @param isOpen - whether the node still runs
 * @param isTrial - the launcher sets `PORT` for every program, also one that does not listen
 */
export function preloadedApplication(
  clients: LocalClients,
  isOpen: () => boolean,
  isTrial: boolean,
): () => ApplicationStatus {
  const port = isTrial ? undefined : portOf(process.env.PORT);
  let awaitsPort = port !== undefined;
  const awaitListener = async (watch: PortWatch): Promise<void> => {
    while (isOpen()) {
      const found = await watch.find();
      // With `node:cluster`, the socket belongs to a primary process that is no client.
      const hasServer = clients.list().some(({ isListening }) => isListening);
      if (found !== undefined && (found.isOwn !== false || hasServer)) break;
      await delay(systemTimers, PORT_POLL_MS);
    }
    awaitsPort = false;
  };
  const pids = (): number[] => [process.pid, ...clients.list().map(({ pid }) => pid)];
  if (port !== undefined) void awaitListener(new PortWatch(port, pids));
  return () => {
    if (awaitsPort)
      return {
        state: "starting",
        cause: `the application does not accept connections on PORT (${port})`,
      };
    // A script or a job beside the servers may compute for as long as it likes.
    const all = clients.list();
    const servers = all.filter((one) => one.isListening);
    const judged = servers.length > 0 ? servers : all.filter(({ pid }) => pid === process.pid);
    const blockedMs = Math.max(0, ...judged.map((one) => one.blockedMs));
    if (blockedMs >= BLOCKED_MS) return { state: "blocked", cause: blockedText(blockedMs) };
    return { state: "serving" };
  };
}
