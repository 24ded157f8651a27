import { type HostPort, isLoopback } from "./address.ts";

export type ClientListener = "http" | "bolt" | "sql" | "admin" | "hrana";

/** Whether a node has credentials, has none by default, or has `auth` set to `none`. */
export type Protection = "credentials" | "default" | "disabled";

/** The listeners that `auth: none` opens to other machines. */
const MAY_BE_OPEN: readonly ClientListener[] = ["http", "bolt", "sql"];

/**
 * Rule CF-32, for every client listener.
 * @returns the remedy if the listener must not open
 */
export function exposureRemedy(
  listener: ClientListener,
  { host }: HostPort,
  protection: Protection,
): string | undefined {
  if (protection === "credentials" || isLoopback(host)) return undefined;
  const remedy =
    "set NORNICDB_AUTH=user:password or NORNICDB_AUTH_TOKENS_FILE, or listen on 127.0.0.1";
  if (MAY_BE_OPEN.includes(listener))
    return protection === "disabled" ? undefined : `${remedy}; NORNICDB_AUTH=none admits everyone`;
  return protection === "disabled" ? `NORNICDB_AUTH=none does not open it; ${remedy}` : remedy;
}

export const EXPOSED = "would accept remote connections without authentication";
