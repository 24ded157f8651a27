import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connectLocal, listenLocal } from "../../../runtime/node/local-socket.ts";
import { HELLO_ID, LINK_VERSION, writeFrame } from "./frames.ts";
import { LOST } from "./link.ts";
import { connectToNode } from "./socket-connection.ts";

it("DL-1 reports a lost connection before its calls, which the link would repeat on it", async () => {
  const directory = mkdtempSync(path.join(tmpdir(), "socket-"));
  const file = path.join(directory, "node.sock");
  const listener = await listenLocal(file, (peer) =>
    writeFrame(peer.resume(), [HELLO_ID, { value: { isSupervised: false } }]),
  );
  onTestFinished(() => {
    listener.close();
    rmSync(directory, { recursive: true });
  });
  const socket = await connectLocal(file);
  const seen = [];
  const hello = { version: LINK_VERSION, pid: 1, isMainThread: true, file: [] };
  const events = { onLost: () => seen.push("connection"), onNotification() {} };
  const connection = await connectToNode(socket, hello, events);
  socket.destroy();
  seen.push(await connection.call("alive", []), await connection.call("alive", []));
  expect(seen).toEqual(["connection", LOST, LOST]);
});
