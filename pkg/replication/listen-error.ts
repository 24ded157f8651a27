import { ReplicationError } from "./errors.ts";

const LISTENERS = {
  admin: ["The admin listener", "NORNICDB_ADMIN_ADDR"],
  bolt: ["Bolt", "NORNICDB_BOLT_ADDR"],
  hrana: ["The Hrana listener", "NORNICDB_HRANA_ADDR"],
  http: ["HTTP", "NORNICDB_HTTP_ADDR"],
  sql: ["SQL", "NORNICDB_SQL_ADDR"],
  cluster: ["Replication", "NORNICDB_CLUSTER_BIND_ADDR"],
  witness: ["the witness", "NORNICDB_CLUSTER_BIND_ADDR"],
} as const;

const ADDRESS_ERRORS: readonly unknown[] = ["EADDRINUSE", "EACCES", "EADDRNOTAVAIL", "ENOTFOUND"];

/** Names the setting of an address that cannot be bound. Any other error is returned unchanged. */
export function listenError(listener: keyof typeof LISTENERS, error: unknown): unknown {
  if (!ADDRESS_ERRORS.includes(Object(error).code)) return error;
  const cause = ((error as Error).cause ?? error) as Error;
  const [name, field] = LISTENERS[listener];
  const hint =
    listener === "cluster"
      ? "stop the process that uses the port, or choose another address of this machine"
      : "choose another address, or port 0 for a free one";
  return new ReplicationError(
    "INVALID",
    `${name} cannot listen: ${cause.message}`,
    { field, hint },
    { cause },
  );
}

/** Returns a rejection handler that throws the `listenError`. */
export function explainAddressError(listener: keyof typeof LISTENERS): (error: unknown) => never {
  return (error) => {
    throw listenError(listener, error);
  };
}
