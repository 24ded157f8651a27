import { request as httpRequest } from "node:http";
import { Agent, request as httpsRequest } from "node:https";
import type { Duplex } from "node:stream";
import { type ConnectionOptions, connect, createSecureContext, rootCertificates } from "node:tls";
import { urlToHttpOptions } from "node:url";
import type { S3Access } from "./s3-access.js";
import { ProxyError } from "./s3-errors.js";

const TUNNEL_TIMEOUT_MS = 15_000;

type OnConnected = (error: Error | null, socket?: Duplex) => void;

/** The connections to an S3 endpoint with a private CA, or behind a proxy. */
export function s3Agent({ ca, proxy }: S3Access): Agent {
  const secureContext = createSecureContext(ca ? { ca: [...rootCertificates, ca] } : {});
  const agent = new Agent({ keepAlive: true, secureContext });
  if (proxy === undefined) return agent;
  // Node.js 20 has no proxy support.
  const createConnection = (target: ConnectionOptions, done: OnConnected): void =>
    tunnel(new URL(proxy), target, done);
  return Object.assign(agent, { createConnection });
}

function tunnel(proxy: URL, target: ConnectionOptions, done: OnConnected): void {
  const { auth, hostname, port } = urlToHttpOptions(proxy);
  const path = `${target.host?.includes(":") ? `[${target.host}]` : target.host}:${target.port}`;
  const headers = auth
    ? { "proxy-authorization": `Basic ${Buffer.from(auth).toString("base64")}` }
    : {};
  const { secureContext } = target;
  const options = {
    hostname,
    port,
    path,
    headers,
    secureContext,
    method: "CONNECT",
    agent: false,
    timeout: TUNNEL_TIMEOUT_MS,
  };
  const request = (proxy.protocol === "https:" ? httpsRequest : httpRequest)(options);
  const fail = (reason: string): void => done(new ProxyError(`the proxy ${proxy.host}: ${reason}`));
  request.setHeader("host", path);
  request.on("timeout", () => request.destroy(new Error("no response")));
  request.on("error", ({ message }) => fail(message));
  request.on("connect", ({ statusCode }, socket) => {
    socket.setTimeout(0);
    if (statusCode === 200) return done(null, connect({ ...target, socket }));
    socket.destroy();
    fail(`status ${statusCode}`);
  });
  request.end();
}
