/** An application under `run` that stores a large file by each kind of call. */

import { createHash, randomBytes } from "node:crypto";
import { appendFileSync, createReadStream, rmSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { scratchDirectory } from "../support/sqlite/cluster.ts";
import { Server } from "./served.ts";

const MIB = 2 ** 20;
const APPLICATION = `const fs = require("fs"), { SOURCE, PORT } = process.env;
  const UPLOADS = {
    stream: (file, done) => fs.createReadStream(SOURCE).pipe(fs.createWriteStream(file)).on("finish", done),
    rename: (file, done) => fs.rename(SOURCE, file, done),
    copyFile: (file, done) => fs.promises.copyFile(SOURCE, file, fs.constants.COPYFILE_EXCL).then(done),
    writeFile: (file, done) => fs.readFile(SOURCE, (_, bytes) => fs.writeFile(file, bytes, done)),
    renameSync: (file, done) => done(fs.renameSync(SOURCE, file)),
    child: (file, done) => require("child_process").execFile("cp", [SOURCE, file], done),
    ping: (_, done) => done(),
  };
  console.log("started", process.pid);
  fs.mkdirSync("data", { recursive: true });
  require("http").createServer(({ url }, response) => {
    fs.writeFileSync("data/last", url);
    UPLOADS[url.slice(1)]("data" + url, (error) => response.end(String(error ?? "ok")));
  }).listen(PORT, "127.0.0.1");`;

export async function startUploads(flags: readonly string[] = []): Promise<Server> {
  const settings = { NORNICDB_FILES: "data", SOURCE: path.join(scratchDirectory(), "source") };
  const server = await Server.create(settings, { "app.cjs": APPLICATION });
  server.run(["node", "app.cjs"], flags);
  await server.serves();
  return server;
}

export function writeSource({ settings }: Server, mib: number): void {
  rmSync(settings.SOURCE, { force: true });
  for (let at = 0; at < mib; at += 1) appendFileSync(settings.SOURCE, randomBytes(MIB));
}

async function hashOf(file: string): Promise<string> {
  const hash = createHash("sha1");
  for await (const bytes of createReadStream(file)) hash.update(bytes);
  return hash.digest("hex");
}

export async function timed(server: Server, name: string): Promise<number> {
  const startMs = performance.now();
  expect(await (await server.request(`/${name}`)).text()).toBe("ok");
  return performance.now() - startMs;
}

/**
 * Uploads files of these sizes beside other requests, and then finds them in the log.
 * @param boundMsOf - the longest wait of another request, given the upload's own time. A child
 *   process cannot be slowed, so no bound applies to it.
 */
export async function expectNoWaitForUploads(
  sizes: Readonly<Record<string, number>>,
  boundMsOf: (uploadMs: number) => number,
  flags: readonly string[] = [],
): Promise<void> {
  const server = await startUploads(flags);
  const hashes = new Map<string, string>();
  for (const [name, mib] of Object.entries(sizes)) {
    writeSource(server, mib);
    hashes.set(name, await hashOf(server.settings.SOURCE));
    let isDone = false;
    const upload = timed(server, name).finally(() => (isDone = true));
    let waitMsMax = 0;
    for (; !isDone; await sleep(10)) waitMsMax = Math.max(waitMsMax, await timed(server, "ping"));
    const boundMs = boundMsOf(await upload);
    if (name !== "child") expect.soft(waitMsMax, name).toBeLessThan(boundMs);
  }
  expect(server.starts).toBe(1);
  await server.current.signal("SIGKILL");
  rmSync(server.at("data"), { recursive: true });
  await server.run(["node", "app.cjs"]).prints("started");
  for (const [name, hash] of hashes)
    expect(await hashOf(server.at(`data/${name}`)), name).toBe(hash);
}
