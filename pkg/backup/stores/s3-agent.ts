import type { ClientRequest } from "node:http";
import { Agent } from "node:https";
import { createSecureContext, rootCertificates } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { HttpsProxyAgent } from "https-proxy-agent";
import { messageOf } from "../../base/message-of.ts";
import type { S3Access } from "./s3-access.ts";
import { ProxyError } from "./s3-errors.ts";

const TUNNEL_TIMEOUT_MS = 15_000;

/** The connections to an S3 endpoint with a private CA, or behind a proxy. */
export function s3Agent({ ca, proxy }: S3Access): Agent {
  const secureContext = createSecureContext(ca ? { ca: [...rootCertificates, ca] } : {});
  const options = { keepAlive: true, secureContext };
  if (proxy === undefined) return new Agent(options);
  const url = new URL(proxy);
  const { auth } = urlToHttpOptions(url);
  // With `DEBUG` set, the library logs its URL, so the password goes in a header.
  const headers = auth
    ? { "Proxy-Authorization": `Basic ${Buffer.from(auth).toString("base64")}` }
    : {};
  return new Tunnel(url.origin, { ...options, headers, timeout: TUNNEL_TIMEOUT_MS });
}

/** Reports the proxy's refusal as an error. The library would replay it as the endpoint's response. */
class Tunnel extends HttpsProxyAgent<string> {
  override async connect(
    request: ClientRequest,
    target: Parameters<HttpsProxyAgent<string>["connect"]>[1],
  ) {
    let status = 0;
    request.once("proxyConnect", ({ statusCode }) => {
      status = statusCode;
    });
    try {
      const { secureContext } = this.connectOpts;
      const socket = await super.connect(request, Object.assign({ secureContext }, target));
      if (status !== 200) throw new Error(`status ${status}`);
      return socket;
    } catch (error) {
      throw new ProxyError(`the proxy ${this.proxy.host}: ${messageOf(error)}`);
    }
  }
}
