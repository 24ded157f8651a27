import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { connectLocal, listenLocal } from "./local-socket.ts";

it("ignores a copied record of a socket, and one whose directory has another owner", async () => {
  const root = mkdtempSync(path.join(tmpdir(), "socket-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const [file, copy] = ["own", "copy"].map((name) => path.join(root, name, "node.sock"));
  // A directory in its place forces the socket elsewhere.
  mkdirSync(file, { recursive: true });
  const listener = await listenLocal(file, (socket) => socket.destroy());
  onTestFinished(listener.close);
  cpSync(`${file}.address`, `${copy}.address`);
  await expect(connectLocal(copy)).rejects.toMatchObject({ code: "ENOENT" });
  (await listenLocal(copy, () => {})).close();
  (await connectLocal(file)).destroy();

  const record = JSON.parse(readFileSync(`${file}.address`, "utf8"));
  writeFileSync(`${file}.address`, JSON.stringify({ ...record, uid: record.uid + 1 }));
  await expect(connectLocal(file)).rejects.toThrow();
});
