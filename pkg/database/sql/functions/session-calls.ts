import { SqlError } from "../errors.ts";
import type { FunctionContext, SessionCall, SqlFunction } from "./function.ts";

type Scope = "session" | "transaction";
type AdvisoryCall = (key: string) => SessionCall;

const lock =
  (kind: "advisory-lock" | "advisory-try-lock", scope: Scope, isShared: boolean): AdvisoryCall =>
  (key) => ({ kind, key, isShared, scope });

const ADVISORY_CALLS: Readonly<Record<string, AdvisoryCall>> = {
  pg_advisory_lock: lock("advisory-lock", "session", false),
  pg_advisory_lock_shared: lock("advisory-lock", "session", true),
  pg_advisory_xact_lock: lock("advisory-lock", "transaction", false),
  pg_advisory_xact_lock_shared: lock("advisory-lock", "transaction", true),
  pg_try_advisory_lock: lock("advisory-try-lock", "session", false),
  pg_try_advisory_lock_shared: lock("advisory-try-lock", "session", true),
  pg_try_advisory_xact_lock: lock("advisory-try-lock", "transaction", false),
  pg_try_advisory_xact_lock_shared: lock("advisory-try-lock", "transaction", true),
  pg_advisory_unlock: (key) => ({ kind: "advisory-unlock", key, isShared: false }),
  pg_advisory_unlock_shared: (key) => ({ kind: "advisory-unlock", key, isShared: true }),
};

/** The functions that go through `FunctionContext.callSession`. */
const SESSION_FUNCTIONS: readonly string[] = [
  ...Object.keys(ADVISORY_CALLS),
  "pg_advisory_unlock_all",
  "pg_cancel_backend",
  "pg_terminate_backend",
  "pg_blocking_pids",
];

/** The text form of PostgreSQL's `void`, which is not NULL. */
const VOID = "";

export function sessionFunctions(context: FunctionContext): Readonly<Record<string, SqlFunction>> {
  const call = (one: SessionCall) => context.callSession(one);
  const callVoid = (one: SessionCall): string => {
    call(one);
    return VOID;
  };
  const advisory = Object.entries(ADVISORY_CALLS).map(([name, callOf]): [string, SqlFunction] => [
    name,
    // The compiler appends text arguments that tie a volatile call to the current row.
    (first: bigint, second?: bigint | string) => {
      const one = callOf(typeof second === "bigint" ? `${first},${second}` : `${first}`);
      return one.kind === "advisory-lock" ? callVoid(one) : call(one);
    },
  ]);
  return {
    ...Object.fromEntries(advisory),
    pg_advisory_unlock_all: () => callVoid({ kind: "advisory-unlock-all" }),
    pg_cancel_backend: (id: bigint) => call({ kind: "cancel-backend", processId: Number(id) }),
    // A session has ended when the call returns, so the timeout can never expire.
    pg_terminate_backend: (id: bigint, timeoutMs?: bigint | string) => {
      if (typeof timeoutMs === "bigint" && timeoutMs < 0n)
        throw new SqlError("22003", '"timeout" must not be negative');
      return call({ kind: "terminate-backend", processId: Number(id) });
    },
    pg_blocking_pids: (id: bigint) => call({ kind: "blocking-pids", processId: Number(id) }),
  };
}

/** Functions that change state or need the session. A SELECT that names one is a `call`. */
export const SIDE_EFFECT_FUNCTIONS: readonly string[] = [
  "nextval",
  "setval",
  "pg_notify",
  ...SESSION_FUNCTIONS,
];

/** Functions whose number and order of evaluations is visible. */
export const VOLATILE_FUNCTIONS: readonly string[] = [
  "random",
  "clock_timestamp",
  "gen_random_uuid",
  "set_config",
  ...SIDE_EFFECT_FUNCTIONS,
];
