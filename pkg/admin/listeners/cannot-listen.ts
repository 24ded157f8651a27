import { ReplicationError } from "../../replication/errors.js";

const NAMES = { http: "HTTP", admin: "The admin listener", bolt: "Bolt", sql: "SQL" } as const;
const ADDRESS_ERRORS: readonly unknown[] = ["EADDRINUSE", "EACCES", "EADDRNOTAVAIL"];

export function cannotListen(listener: keyof typeof NAMES, cause: Error): ReplicationError {
  const message = `${NAMES[listener]} cannot listen: ${cause.message}`;
  const field = `NORNICDB_${listener.toUpperCase()}_ADDR`;
  const hint = "choose another address, or port 0 for a free one";
  return new ReplicationError("INVALID", message, { field, hint }, { cause });
}

/** A handler for a failed `listen`. It names the setting if the address is the cause. */
export function explainAddressError(listener: keyof typeof NAMES) {
  return (cause: NodeJS.ErrnoException): never => {
    throw ADDRESS_ERRORS.includes(cause.code) ? cannotListen(listener, cause) : cause;
  };
}
