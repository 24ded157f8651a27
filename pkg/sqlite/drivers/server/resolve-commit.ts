import type { ConnectionOptions } from "../../api/connection.ts";
import { ReplicatedConnection } from "../../session/connection.ts";
import type { ConnectionDeps } from "../../session/deps.ts";
import { unknownOutcome } from "../errors.ts";
import { acrossOutage } from "./outage.ts";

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
