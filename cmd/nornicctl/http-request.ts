import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { Readable } from "node:stream";
import { checkServerIdentity, type PeerCertificate } from "node:tls";
import type { Endpoint } from "./endpoint.ts";

export interface RequestOptions {
  readonly method?: "GET" | "POST" | "PATCH" | "DELETE";
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
  /**
   * PEM certificates that replace the system trust store. The value `"anyone"` disables certificate
   * verification, and is used only to probe what listens on a port.
   */
  readonly trust?: string | "anyone" | undefined;
  /** Replaces the URL's host in the verification of the certificate. */
  readonly serverName?: string | undefined;
  /** Reuses connections, through the default agent. */
  readonly keepsAlive?: boolean | undefined;
}

/** Statuses for which the `Response` constructor requires a null body. */
const WITHOUT_BODY: readonly unknown[] = [204, 205, 304];

const REDIRECTS: readonly unknown[] = [301, 302, 303, 307, 308];

/** Replaces `fetch`, which has no option for a custom CA or a socket. Redirects are errors. */
export async function requestAt(
  { url, socketPath }: Endpoint,
  path: string,
  options: RequestOptions,
): Promise<Response> {
  const target = new URL(path.slice(1), url);
  if (socketPath === undefined) return request(target, options);
  const { connectLocal } = await import("../../pkg/runtime/node/local-socket.ts");
  return request(target, options, await connectLocal(socketPath));
}

function request(url: URL, options: RequestOptions, socket?: Socket): Promise<Response> {
  const { method = "GET", headers, body, signal, trust, serverName, keepsAlive } = options;
  const via = socket
    ? { createConnection: () => socket }
    : { agent: keepsAlive ? undefined : false };
  const send = url.protocol === "https:" ? https.request : http.request;
  const trusted = trust === "anyone" ? { rejectUnauthorized: false } : trust && { ca: trust };
  const named = serverName && {
    checkServerIdentity: (_host: string, peer: PeerCertificate) =>
      checkServerIdentity(serverName, peer),
  };
  return new Promise((resolve, reject) => {
    const sent = send(
      url,
      { method, headers, signal, ...via, ...trusted, ...named },
      (response) => {
        const { statusCode: status = 0 } = response;
        if (REDIRECTS.includes(status)) {
          response.destroy();
          reject(new Error("the server responded with a redirect, which is not followed"));
          return;
        }
        const isEmpty = WITHOUT_BODY.includes(status);
        if (isEmpty) response.resume();
        const received = Object.entries(response.headers).map(([name, value]): [string, string] => [
          name,
          String(value),
        ]);
        resolve(
          new Response(isEmpty ? null : (Readable.toWeb(response) as ReadableStream), {
            status,
            headers: received,
          }),
        );
      },
    );
    sent.on("error", reject);
    sent.end(body);
  });
}
