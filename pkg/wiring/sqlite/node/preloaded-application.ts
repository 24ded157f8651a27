import type { ApplicationStatus } from "../../../replication/client/application-status.js";
import { isListening } from "../../../runtime/node/listening-port.js";
import { systemTimers } from "../../../runtime/node/time.js";
import { delay } from "../../../runtime/time.js";
import type { LocalClients } from "../../../sqlite/drivers/server/clients.js";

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
  // Some frameworks also accept the path of a socket in PORT.
  const port = Number(process.env.PORT);
  let awaitsPort = !isTrial && Number.isInteger(port) && port > 0 && port < 2 ** 16;
  const watchPort = async (): Promise<void> => {
    while (isOpen() && !(await isListening(port))) await delay(systemTimers, PORT_POLL_MS);
    awaitsPort = false;
  };
  if (awaitsPort) void watchPort();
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
    return { state: "running", blockedMs: Math.max(0, ...judged.map((one) => one.blockedMs)) };
  };
}
