import type { ConnectionOptions } from "../../api/connection.js";
import { ReplicatedConnection } from "../../session/connection.js";
import type { ConnectionDeps } from "../../session/deps.js";
import { unknownOutcome } from "../errors.js";
import { acrossOutage } from "./outage.js";

/**
 * Finds out whether the commit that an earlier node sent under this request id has taken effect.
 * That commit needs the write lock, so it cannot follow a transaction that has not seen it.
 * @throws ReplicationError `COMMIT_UNKNOWN` if the lock stays unavailable
 */
export async function hasCommitted(
  deps: ConnectionDeps,
  write: NonNullable<ConnectionOptions["write"]>,
): Promise<boolean> {
  const connection = new ReplicatedConnection(deps, { write });
  const resolve = async (): Promise<boolean> => {
    if (!(await connection.begin("immediate"))) return false;
    // The leader may know it only from an entry that has yet to commit.
    return (await connection.commit(null)).replayed;
  };
  try {
    return await acrossOutage(deps, resolve);
  } catch (error) {
    throw unknownOutcome(error);
  } finally {
    await connection.close();
  }
}
