import { TransportError } from "../../replication/ports/index.ts";
import type { Address } from "../../runtime/index.ts";

/**
 * `host:port`, an IPv6 host in brackets.
 * @throws TransportError `INVALID`
 */
export function parseAddress(text: string): Address {
  const parts = /^(?:\[([0-9a-fA-F:.%a-z]+)\]|([^:[\]\s]+)):([0-9]{1,5})$/.exec(text);
  const port = Number(parts?.[3]);
  if (parts === null || port > 65_535) {
    throw new TransportError(
      "INVALID",
      `"${text}" is not a valid address; use host:port or [ipv6]:port`,
    );
  }
  return { host: (parts[1] ?? parts[2]) as string, port };
}

/** The host of `host:port`, the key for per-address limits. */
export function hostOf(remote: string): string {
  const colon = remote.lastIndexOf(":");
  return colon < 0 ? remote : remote.slice(0, colon);
}
