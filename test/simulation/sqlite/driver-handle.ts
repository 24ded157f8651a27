import { DriverSession } from "../../../pkg/sqlite/drivers/server/session.ts";
import { ThreadLock } from "../../../pkg/sqlite/drivers/server/thread-lock.ts";
import { unwrap } from "../../../pkg/sqlite/remote/protocol.ts";
import type { SqliteMember } from "./sqlite-cluster.ts";

const OPTIONS = { isReadOnly: false, mustExist: false, hasForeignKeys: true };

/**
 * The session of a driver's handle, by default in a thread of its own.
 * @returns a function that runs a script, and resolves with the first value of its last statement
 */
export function handleOn(
  { connectionDeps }: SqliteMember,
  { busyMs = 5_000, level = undefined, thread = undefined } = {},
) {
  const deps = {
    ...connectionDeps,
    readsWithoutLeader: level === "ONE",
    withReaders: (options, read) =>
      connectionDeps.withReaders({ ...options, level: options.level ?? level }, read),
  };
  const options = { ...OPTIONS, busyMs, isBlocking: thread === undefined };
  const session = new DriverSession(deps, thread ?? new ThreadLock(deps), options);
  return async (script: string) => {
    let rows = [];
    for (const sql of script.split(";")) rows = unwrap(await session.execute(sql, [])).rows;
    return rows[0] && Number(rows[0][0]);
  };
}
