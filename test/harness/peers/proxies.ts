import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import path from "node:path";
import { freePorts } from "../../../cmd/testing/launcher/free-ports.ts";
import { ROOT } from "../nornicd.ts";
import { until } from "../until.ts";

/** For each proxy, its configuration file in `examples/proxies` and its command line. */
const PROXIES = {
  nginx: {
    file: "nginx.conf",
    args: (file: string) => [
      "-p",
      path.dirname(file),
      "-g",
      `user ${userInfo().username};`,
      "-c",
      file,
    ],
  },
  haproxy: { file: "haproxy.cfg", args: (file: string) => ["-db", "-f", file] },
} as const;
export type ProxyName = keyof typeof PROXIES;

export const PROXY_NAMES = Object.keys(PROXIES) as readonly ProxyName[];

export interface RunningProxy {
  readonly url: string;
  /** Listens only if the proxy was given a certificate. */
  readonly secureUrl: string;
  close(): Promise<void>;
}

/**
 * Starts a proxy with the example configuration, changing only the addresses.
 * @param tls - the files with which nginx also terminates TLS
 */
export async function startProxy(
  name: ProxyName,
  folder: string,
  nodes: readonly string[],
  prefix: "" | "sqlite-" = "",
  tls?: { readonly certificate: string; readonly key: string },
): Promise<RunningProxy> {
  const { file, args } = PROXIES[name];
  const [port, securePort] = await freePorts(2);
  const servers = prefix === "" ? ["7474", "7475", "7476"] : ["8081", "8082", "8083"];
  const text = readFileSync(path.join(ROOT, "examples/proxies", prefix + file), "utf8").replace(
    /127\.0\.0\.1:(\d+)/g,
    (_, given: string) =>
      servers.includes(given)
        ? new URL(nodes[servers.indexOf(given)] ?? "").host
        : `127.0.0.1:${port}`,
  );
  const own = path.join(folder, name);
  mkdirSync(own);
  const config = path.join(own, file);
  const secure = tls
    ? `listen 127.0.0.1:${securePort} ssl; ssl_certificate ${tls.certificate}; ssl_certificate_key ${tls.key};`
    : "";
  writeFileSync(
    config,
    text.replace(`listen 127.0.0.1:${port};`, (plain) => plain + secure),
  );
  const child: ChildProcess = spawn(name, args(config), { stdio: ["ignore", "ignore", "pipe"] });
  let stderr = "";
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  const ended = once(child, "close");
  const url = `http://127.0.0.1:${port}`;
  await Promise.race([
    until(`${name} answers`, async () => (await fetch(`${url}/readyz`)).ok),
    ended.then(() => {
      throw new Error(`${name} exited before it was listening:\n${stderr}`);
    }),
  ]);
  return {
    url,
    secureUrl: `https://127.0.0.1:${securePort}`,
    close: async () => {
      child.kill("SIGTERM");
      await ended;
    },
  };
}
