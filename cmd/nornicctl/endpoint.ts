import { type Failure, usageError } from "./failure.ts";

export const DEFAULT_PORT = 7474;
export const DEFAULT_ENDPOINT = `http://127.0.0.1:${DEFAULT_PORT}`;
/** Precedes the path of the socket in a data directory. */
export const SOCKET_SCHEME = "unix:";
const ENDPOINTS_MAX = 64;

/** The options that locate this machine's node. */
export interface LocalOptions {
  readonly config?: string | undefined;
  readonly dataDir?: string | undefined;
  /** The command was given `dataDir` only to find the socket, so no address may replace it. */
  readonly usesOnlySocket?: boolean | undefined;
}

export interface Endpoint {
  /** As shown, and as `--endpoint` accepts it. */
  readonly name: string;
  /** Ends with a slash. */
  readonly url: URL;
  readonly socketPath?: string;
}

/** @throws Failure `USAGE` */
export function parseEndpoints(list: string): Endpoint[] {
  // A path may contain commas. `unix:7474` is a host and a port.
  const socketPath = list.slice(SOCKET_SCHEME.length);
  if (list.startsWith(SOCKET_SCHEME) && !/^\d+([,/]|$)/.test(socketPath))
    return [{ name: list, url: new URL("http://localhost/"), socketPath }];
  const texts = list.split(",").map((text) => text.trim());
  if (texts.length > ENDPOINTS_MAX) throw badEndpoint(list, `more than ${ENDPOINTS_MAX} URLs`);
  return texts.map(parseUrl).map((url) => ({ name: url.href.replace(/\/$/, ""), url }));
}

function parseUrl(text: string): URL {
  const withScheme = text.includes("://") ? text : `http://${text}`;
  if (text === "" || !URL.canParse(withScheme)) throw badEndpoint(text, "not a URL");
  const url = new URL(withScheme);
  if (!/^https?:$/.test(url.protocol))
    throw badEndpoint(text, "the scheme must be http:// or https://");
  if (url.username || url.password)
    throw badEndpoint(url.host, "pass user and password with --token instead");
  if (!url.pathname.endsWith("/")) url.pathname += "/";
  return url;
}

function badEndpoint(text: string, reason: string): Failure {
  return usageError(
    `endpoint ${JSON.stringify(text)}: ${reason}`,
    "set --endpoint or NORNICDB_ENDPOINT to http://host:port; separate several with commas",
  );
}
