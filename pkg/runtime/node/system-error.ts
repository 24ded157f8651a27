import { isError } from "../../base/built-ins.ts";

/** Creates an error with a `code`, like Node's system errors. */
export function systemError(code: string, message: string, cause?: unknown): Error {
  return Object.assign(new Error(message, cause === undefined ? {} : { cause }), { code });
}

const CONNECTIONS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: "the connection was closed",
  EPIPE: "the connection was closed",
  ENOTFOUND: "the host name was not found in DNS",
  EAI_AGAIN: "the DNS lookup failed temporarily",
  EHOSTUNREACH: "no route to this host",
  ENETUNREACH: "no route to this host",
};

/**
 * A readable cause of a connection failure. Node's own messages cite system calls and OpenSSL
 * source files.
 */
export function connectionReason(error: Error): string {
  const isEarly = error.message.includes("before secure TLS connection");
  if (isEarly)
    return "the connection was closed before the TLS handshake; is TLS enabled on the other side?";
  const known = CONNECTIONS[codeOf(error) ?? ""];
  if (known !== undefined) return known;
  const tls = /:SSL routines:[^:]*:([^:]+):/.exec(error.message)?.[1];
  if (tls === "wrong version number") return "the other side does not use TLS";
  return tls === undefined ? error.message : `TLS: ${tls}`;
}

export function hasCode(error: unknown, code: string): boolean {
  return codeOf(error) === code;
}

export function codeOf(error: unknown): string | undefined {
  if (!isError(error) || !("code" in error)) return undefined;
  return typeof error.code === "string" ? error.code : undefined;
}
