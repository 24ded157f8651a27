import { once } from "node:events";
import { createServer } from "node:net";
import { type Config, formatHostPort, type HostPort } from "../../../pkg/config/index.js";
import type { Finding } from "./finding.js";
import { ownEndpoint, runningNodeId } from "./own-node.js";

/**
 * Checks that each configured port is free, or is held by a running node.
 * @param owner - the node that has locked the data directory, which need not serve HTTP
 */
export async function checkPorts(config: Config, owner?: string): Promise<Finding[]> {
  const { http, bolt, sql, cluster, mode } = config;
  const wanted: readonly (readonly [string, HostPort])[] = [
    ...(http.enabled ? [["http port", http.address] as const] : []),
    ...(bolt.enabled ? [["bolt port", bolt.address] as const] : []),
    ...(sql.enabled ? [["sql port", sql.address] as const] : []),
    ...(mode === "standalone" ? [] : [["cluster port", cluster.bind] as const]),
  ];
  const running = (await runningNodeId(ownEndpoint(config, http))) ?? owner;
  const findings: Finding[] = [];
  for (const [name, address] of wanted) findings.push(await checkPort(name, address, running));
  return findings;
}

async function checkPort(
  name: string,
  address: HostPort,
  running: string | undefined,
): Promise<Finding> {
  const at = formatHostPort(address);
  if (address.port === 0) return { name, status: "ok", detail: `${at}: any free port` };
  const code = await listenError(address);
  if (code === undefined) return { name, status: "ok", detail: `${at} is free` };
  if (code !== "EADDRINUSE") {
    const next = code === "EACCES" ? "use a port above 1023" : "use an address of this machine";
    return { name, status: "fail", detail: `cannot listen on ${at}: ${code}`, next };
  }
  if (running !== undefined) {
    const detail =
      name === "http port"
        ? `${at}: node ${running} is listening`
        : `${at} is in use, and node ${running} is running`;
    return { name, status: "ok", detail };
  }
  const next = "stop the program that uses the port, or choose another port";
  return { name, status: "fail", detail: `${at} is in use by another program`, next };
}

async function listenError({ host, port }: HostPort): Promise<string | undefined> {
  const server = createServer();
  try {
    server.listen({ host, port, exclusive: true });
    await once(server, "listening");
    return undefined;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? "unknown";
  } finally {
    await new Promise((resolve) => server.close(resolve));
  }
}
