import type { Hello } from "../../../sqlite/drivers/link/frames.ts";
import type { ConnectionEvents, NodeConnection } from "../../../sqlite/drivers/link/link.ts";
import { hostApplicationNode } from "../node/application-node.ts";
import { reportUnlistedFiles } from "../node/unlisted-files.ts";
import { threadLogger } from "./thread-logger.ts";
import { type DriversRole, type Post, unpackConfig } from "./thread-messages.ts";

/** Starts the machine's node in the thread beside the application's main thread, and connects to it. */
export async function hostInThread(
  host: NonNullable<DriversRole["host"]>,
  hello: Hello,
  post: Post,
  events: ConnectionEvents,
): Promise<NodeConnection> {
  // The link waits for the lock, because it can connect to the holder meanwhile.
  const config = { ...unpackConfig(host.config), lockTimeoutMs: 0 };
  const definition = { ...host.definition, transactions: {} };
  const settings = { ...host, config, definition, logger: threadLogger(post) };
  const { node, machine, clients, started, ready, close } = await hostApplicationNode(settings, {
    isSupervised: false,
  });
  const { files, logger } = settings;
  const unlisted = reportUnlistedFiles({ node, settings: files, logger, canList: false });
  // The handles report a failed setup.
  ready.then(() => unlisted.watch()).catch(() => {});
  machine.feed.listeners.add(() => machine.feed.isClosed && unlisted.unwatch());
  node.shareFile(() => post({ kind: "recall" }));
  const client = clients.add(hello, {
    isInProcess: true,
    notify: events.onNotification,
    disconnect: () => {},
  });
  const hasStarted = started.then(
    () => true,
    (error: unknown) => {
      events.onLost(error);
      return false;
    },
  );
  post({ kind: "hosting" });
  return {
    isInProcess: true,
    call: client.call,
    close: () =>
      close().catch(async (error: unknown) => {
        // A node that did not start has reported that to its handles, and has nothing to close.
        if (await hasStarted) throw error;
      }),
  };
}
