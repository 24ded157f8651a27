/** Runs the manual's proxy configurations on the last host of a network lab. */

import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import { spawnCommand } from "../../../cmd/testing/launcher/server-process.ts";
import type { NetworkLab } from "../../chaos/support/network-lab.ts";
import { testDirectory } from "../access.ts";
import { ROOT } from "../nornicd.ts";
import { codeBlocks } from "../runbooks/markdown.ts";
import { until } from "../until.ts";

/** Each HTTP proxy forwards to this port of the first three hosts. */
export const NODE_PORT = 7474;

function readConfiguration(source: string): string {
  const text = readFileSync(path.join(ROOT, source), "utf8");
  if (!source.endsWith(".md")) return text;
  return `${codeBlocks(text).find(({ language }) => language === "haproxy").text}\n`;
}

/**
 * Starts a proxy for the duration of the test, changing only its addresses.
 * @param source - a configuration file, or a page with an HAProxy block
 * @param port - where it listens, on its host's loopback interface
 */
export async function spawnLabProxy(lab: NetworkLab, source: string, port: number): Promise<void> {
  let servers = 0;
  const text = readConfiguration(source)
    .replace(/(?<=(bind|listen) 127\.0\.0\.1:)\d+/, `${port}`)
    .replace(
      /(?<=^ *server (?:n\d )?)\S+:(\d+)/gm,
      (_, shown) => `${lab.hosts[servers++ % 3].address}:${shown === "5432" ? shown : NODE_PORT}`,
    );
  const folder = testDirectory();
  // nginx runs its workers as another user.
  chmodSync(folder, 0o755);
  const file = path.join(folder, "proxy.conf");
  writeFileSync(file, text);
  const command = source.includes("nginx")
    ? ["nginx", "-p", folder, "-c", file]
    : ["haproxy", "-db", "-n", "1000", "-f", file];
  const log: string[] = [];
  const proxy = spawnCommand([...lab.hosts.at(-1).wrapper, ...command], {}, (line) =>
    log.push(line),
  );
  onTestFinished(async ({ task }) => {
    await proxy.kill("SIGTERM");
    if (task.result?.state === "fail") console.log([source, ...log.slice(-20)].join("\n"));
  });
  // HAProxy uses every server until its first check, which then ends the sessions on followers.
  if (/httpchk GET \/leader\n.* shutdown-sessions/.test(text))
    await until(`${source} has found the leader`, async () =>
      log.some((line) => line.includes(" 1 active and 0 backup servers left")),
    );
}

/** Starts an HTTP proxy, and returns a URL that reaches it from outside the lab. */
export async function startLabProxy(
  lab: NetworkLab,
  source: string,
  port: number,
): Promise<string> {
  await spawnLabProxy(lab, source, port);
  const url = `http://127.0.0.1:${await lab.forward(lab.hosts.length - 1, port)}`;
  await until(`${source} has a node`, async () => (await fetch(`${url}/readyz`)).ok);
  return url;
}
