import { once } from "node:events";
import { createServer } from "node:net";
import { formatHostPort, type HostPort, type LoadedConfig } from "../../../pkg/config/index.ts";
import { STORED_SQLITE } from "../../../pkg/data-dir/stored-kinds.ts";
import type { Finding } from "./finding.ts";
import { mayHold, namesListener, ownEndpoint, runningNodeId } from "./own-node.ts";

/**
 * Checks that each configured port is free, or is held by a running node.
 * @param owner - the node that has locked the data directory, which need not serve HTTP
 */
export async function checkPorts(loaded: LoadedConfig, owner?: string): Promise<Finding[]> {
  const running = owner ?? (await runningNodeId(await ownEndpoint(loaded.config)));
  const findings: Finding[] = [];
  for (const [name, address] of Object.entries(addressesOf(loaded)))
    if (address) findings.push(await checkPort(`${name} port`, address, running));
  return findings;
}

/**
 * The addresses on which this kind of node listens. HTTP and Bolt count only if the settings name
 * them, because an application does not open them by default. A server's start records a busy one.
 */
function addressesOf(loaded: LoadedConfig): Record<string, HostPort | false | undefined> {
  const { config } = loaded;
  const { http, admin, hrana, cluster, mode, witness } = config;
  if (witness) return { http: http.enabled && http.address, cluster: cluster.bind };
  const ofGraph = (name: "http" | "bolt" | "sql"): HostPort | false =>
    namesListener(loaded, name) && config[name].address;
  return {
    http: ofGraph("http"),
    bolt: ofGraph("bolt"),
    sql: ofGraph("sql"),
    hrana: mayHold(config, STORED_SQLITE) && hrana?.address,
    admin: admin?.address,
    cluster: mode !== "standalone" && cluster.bind,
  };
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
