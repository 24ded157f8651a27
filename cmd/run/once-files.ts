/** `run --once` needs current files, and must not leave a change that no other member gets. */

import { request } from "node:http";
import { text } from "node:stream/consumers";
import { connectLocal } from "../../pkg/runtime/node/local-socket.js";

/**
 * Waits until the member's files and the log agree.
 * @returns how many files the member has set aside since it started
 * @throws Error with the node's reason
 */
export async function synchronizeFiles(socketFile: string): Promise<number> {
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
  const { setAsideCount, detail } = JSON.parse(body);
  if (typeof setAsideCount === "number") return setAsideCount;
  throw new Error(String(detail));
}
