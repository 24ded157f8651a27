// Checks that a node serves the web console.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";

const BROWSER = { accept: "text/html", "user-agent": "Mozilla/5.0" };
const REFERENCE = /(?:(?:src|href)="|url\("?)([^")]+)/g;

/**
 * Loads the page as a browser would, with every file that it and its style sheet refer to.
 * @param http - the node's URL
 * @throws if one is missing
 */
export async function tryConsole(http) {
  const urls = [new URL("/", http)];
  for (const url of urls) {
    const response = await fetch(url, { headers: BROWSER });
    const [type, text] = [response.headers.get("content-type"), await response.text()];
    if (!response.ok || text === "") throw new Error(`GET ${url.pathname}: ${response.status}`);
    if (!/^text\/(html|css)/.test(type)) continue;
    for (const [, target] of text.matchAll(REFERENCE)) urls.push(new URL(target, url));
  }
  for (const extension of [".js", ".css", ".woff2"]) {
    if (!urls.some(({ pathname }) => pathname.endsWith(extension)))
      throw new Error(`GET / does not lead to a ${extension} file of the console`);
  }
}

/** Runs `tryConsole` on a node that has only the published `files` of the checkout `root`. */
export async function tryPackedConsole(root, files) {
  const folder = mkdtempSync(path.join(os.tmpdir(), "nornic-packed-"));
  for (const file of files) cpSync(path.join(root, file), path.join(folder, file));
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"), "junction");
  const node = spawn(process.execPath, ["dist/cmd/nornicd/main.js"], {
    cwd: folder,
    env: { NORNICDB_HTTP_ADDR: "127.0.0.1:0", NORNICDB_BOLT_ENABLED: "false" },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const closed = once(node, "close");
  try {
    for await (const line of createInterface({ input: node.stdout }))
      return await tryConsole(JSON.parse(line).http);
    throw new Error("nornicd exited before it was listening");
  } finally {
    node.kill("SIGKILL");
    node.stdout.resume();
    await closed;
    rmSync(folder, { recursive: true, force: true });
  }
}
