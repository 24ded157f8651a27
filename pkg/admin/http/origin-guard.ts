import type { IncomingHttpHeaders } from "node:http";
import { isIP } from "node:net";
import { isLoopback } from "../../config/address.ts";
import { ReplicationError } from "../../replication/errors.ts";
import type { Authenticator } from "../auth/authentication.ts";

export interface OriginPolicy {
  /** Origins whose pages are trusted, such as `https://app.example`; `*` for all. */
  readonly corsOrigins?: readonly string[] | undefined;
  /**
   * Host names accepted in the `Host` header; `*` accepts all. A non-empty list turns on the `Host`
   * check for every request.
   */
  readonly allowedHosts?: readonly string[] | undefined;
  /** Names that the node advertises for itself. They are always accepted in `Host`. */
  readonly ownHosts?: readonly string[] | undefined;
}

/**
 * Protects an HTTP or WebSocket listener from cross-site requests. CORS does not block simple
 * requests or WebSockets, so the `Origin` header is checked. After DNS rebinding to 127.0.0.1 a
 * foreign page counts as same-origin, so the `Host` header is checked too.
 */
export class OriginGuard {
  readonly #authenticator: Pick<Authenticator, "required">;
  readonly #origins: ReadonlySet<string>;
  readonly #hosts: ReadonlySet<string>;
  readonly #checksEveryHost: boolean;
  readonly #isLoopbackListener: boolean;

  constructor(
    { corsOrigins = [], allowedHosts = [], ownHosts = [] }: OriginPolicy,
    listenHost: string,
    authenticator: Pick<Authenticator, "required">,
  ) {
    this.#authenticator = authenticator;
    this.#origins = new Set(corsOrigins.map((origin) => origin.toLowerCase().replace(/\/$/, "")));
    // A page from a trusted origin may reach the node through a proxy on that origin's host name.
    const originHosts = corsOrigins.flatMap((origin) => parseUrl(origin)?.hostname ?? []);
    const hosts = ["localhost", listenHost, ...allowedHosts, ...ownHosts, ...originHosts];
    this.#hosts = new Set(hosts.map(normalizeHost));
    this.#checksEveryHost = allowedHosts.length > 0;
    const bracketed = listenHost.includes(":") ? `[${listenHost}]` : listenHost;
    this.#isLoopbackListener = isLoopbackName(parseUrl(`http://${bracketed}`)?.hostname ?? "");
  }

  get hasOrigins(): boolean {
    return this.#origins.size > 0;
  }

  isConfiguredOrigin(origin: string): boolean {
    return this.#origins.has("*") || this.#origins.has(origin.toLowerCase());
  }

  /** @returns the `FORBIDDEN` error for a request that must be rejected */
  check(headers: IncomingHttpHeaders): ReplicationError | undefined {
    const isOpen = !this.#authenticator.required;
    const checksHost =
      this.#checksEveryHost || (isOpen && this.#isLoopbackListener && isBrowser(headers));
    const error = checksHost ? this.#checkHost(headers.host) : undefined;
    return error ?? (isOpen ? this.checkOrigin(headers) : undefined);
  }

  /**
   * Checks only `Origin`, whether or not authentication is on.
   * @returns the `FORBIDDEN` error if the origin is not allowed
   */
  checkOrigin({ origin, host }: IncomingHttpHeaders): ReplicationError | undefined {
    if (origin === undefined || this.isConfiguredOrigin(origin)) return undefined;
    const url = parseUrl(origin);
    if (url !== undefined && url.host !== "") {
      if (host !== undefined && url.host === parseUrl(`${url.protocol}//${host}`)?.host)
        return undefined;
      if (!this.#authenticator.required && isLoopbackName(url.hostname)) return undefined;
    }
    return new ReplicationError("FORBIDDEN", `Origin ${quoted(origin)} is not an allowed origin`, {
      field: "origin",
      hint: "add it to NORNICDB_HTTP_CORS_ORIGINS (http.cors_origins)",
    });
  }

  /**
   * Returns the `FORBIDDEN` error if the `Host` header is not allowed. A missing header is
   * accepted: HTTP/1.0 health checks omit it, and browsers never do.
   */
  #checkHost(host: string | undefined): ReplicationError | undefined {
    if (host === undefined || this.#hosts.has("*")) return undefined;
    const [, bracketed, plain] = /^(?:\[([^\]]+)\]|([^:]+))(?::\d*)?$/.exec(host) ?? [];
    const name = normalizeHost(bracketed ?? plain ?? "");
    if (isIP(name) !== 0 || this.#hosts.has(name)) return undefined;
    return new ReplicationError("FORBIDDEN", `Host ${quoted(host)} is not an allowed host`, {
      field: "host",
      hint: "add the name to NORNICDB_HTTP_ALLOWED_HOSTS (http.allowed_hosts), or use an IP address",
    });
  }
}

/**
 * Matches a browser's `User-Agent`. Excludes PowerShell and uptime monitors, whose agent strings
 * also begin with `Mozilla/`.
 */
const BROWSER_AGENT = /^Mozilla\/(?!.*(?:PowerShell\/|\(compatible; (?!MSIE)))/;

/** `Sec-Fetch-Mode` is no evidence, because Node's `fetch` also sends it. */
function isBrowser(headers: IncomingHttpHeaders): boolean {
  if (headers.origin !== undefined || headers.referer !== undefined) return true;
  return BROWSER_AGENT.test(headers["user-agent"] ?? "");
}

/**
 * Whether a browser is opening the URL as a page. `Accept` alone does not tell: Java's HTTP client
 * also lists `text/html` first.
 */
export function isBrowserNavigation(headers: IncomingHttpHeaders): boolean {
  const wantsHtml = /^text\/html\b/i.test(headers.accept ?? "");
  return wantsHtml && BROWSER_AGENT.test(headers["user-agent"] ?? "");
}

/** @param hostname - in the canonical form of `URL` */
const isLoopbackName = (hostname: string): boolean =>
  isLoopback(normalizeHost(hostname).replace(/^\[|\]$/g, ""));

const parseUrl = (text: string): URL | undefined =>
  URL.canParse(text) ? new URL(text) : undefined;
const normalizeHost = (name: string): string => name.toLowerCase().replace(/\.$/, "");
const quoted = (header: string): string => JSON.stringify(header.slice(0, 200));
