/** `run --once` needs current files, and must not leave a change that no other member gets. */

import { request } from "node:http";
import { text } from "node:stream/consumers";
import { connectLocal } from "../../pkg/runtime/node/local-socket.ts";

export interface Synchronized {
  /** How many files the member has set aside since it started. */
  readonly setAsideCount: number;
  /** The member that runs the application, if it is another one. */
  readonly runsOn: string | null;
}

/**
 * Waits until the member's files and the log agree.
 * @throws Error with the node's reason
 */
export async function synchronizeFiles(socketFile: string): Promise<Synchronized> {
  const socket = await connectLocal(socketFile);
  const options = {
    createConnection: () => socket,
    method: "POST",
    path: "/admin/files/sync",
    headers: { "content-type": "application/json" },
  };
  const body = await new Promise<string>((resolve, reject) =>
    request(options, (response) => resolve(text(response)))
      .on("error", reject)
      .end("{}"),
  ).finally(() => socket.destroy());
  const { setAsideCount, runsOn, detail } = JSON.parse(body);
  if (typeof setAsideCount === "number") return { setAsideCount, runsOn };
  throw new Error(String(detail));
}
