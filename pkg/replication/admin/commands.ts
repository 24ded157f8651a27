/**
 * The admin commands. The typed replicator methods, the HTTP routes and `nornicctl` all derive from
 * this table; the replication modes implement the commands.
 */

import type { JsonValue } from "../../base/index.js";
import type { Mode } from "../replicator.js";

/** A JSON Schema, for the OpenAPI description. The command's handler validates the value. */
type ArgumentSchema = { readonly [keyword: string]: JsonValue };

export interface AdminCommandSpec {
  readonly modes: readonly Mode[];
  readonly timeoutMs: number;
  /** Over HTTP: a path parameter if the route names it, otherwise in the query or the body. */
  readonly args?: Readonly<Record<string, ArgumentSchema>>;
  /** The route, then its aliases. */
  readonly routes?: readonly `${"GET" | "POST"} /admin/${string}`[];
  /** The name in peer messages, where it differs. */
  readonly sentAs?: Readonly<Partial<Record<Mode, string>>>;
  /** The route accepts an `Idempotency-Key` header. */
  readonly takesRequestId?: boolean;
}

/** Long enough for an election, or for the expiry of a dead primary's lease. */
const TIMEOUT_MS = 12_000;
/** For commands that read or write the whole state. */
const BULK = { timeoutMs: 240_000 } as const;

const inModes = (...modes: Mode[]): AdminCommandSpec & { readonly args?: never } => ({
  modes,
  timeoutMs: TIMEOUT_MS,
});
const ALL = inModes("standalone", "ha_standby", "raft", "multi_region");
const REPLICATED = inModes("ha_standby", "raft", "multi_region");
const RAFT = inModes("raft", "multi_region");
const PAIR = inModes("ha_standby");
const REGIONS = inModes("multi_region");

const string = { type: "string" } as const;
const boolean = { type: "boolean" } as const;
const integer = { type: "integer" } as const;
const cursor = { description: "The `after` value of the previous page." } as const;
const pageSize = { ...integer, minimum: 1, maximum: 1_000 } as const;

const TABLE = {
  compact: { ...ALL, ...BULK, routes: ["POST /admin/raft/snapshot"] },
  "reclaim space": { ...ALL, timeoutMs: 3_600_000, routes: ["POST /admin/reclaim"] },
  "upgrade status": { ...ALL, routes: ["GET /admin/upgrade"] },
  "finish upgrade": { ...ALL, routes: ["POST /admin/upgrade/finish"] },
  // Ends before an HTTP client's default timeout of 10 s.
  accounts: { ...ALL, timeoutMs: 8_000 },

  describe: { ...REPLICATED, args: { wait: boolean } },
  failovers: REPLICATED,
  verify: { ...REPLICATED, ...BULK },
  reseed: { ...REPLICATED, ...BULK, args: { node_id: string }, routes: ["POST /admin/reseed"] },
  "keep replica": {
    ...REPLICATED,
    ...BULK,
    args: { node_id: string },
    routes: ["POST /admin/verify/keep"],
  },
  "transfer leadership": {
    ...REPLICATED,
    args: { target: string },
    routes: ["POST /admin/cluster/transfer-leadership", "POST /admin/raft/transfer-leadership"],
    sentAs: { ha_standby: "switch over" },
  },
  "step down": {
    ...REPLICATED,
    routes: ["POST /admin/raft/step-down"],
    sentAs: { ha_standby: "switch over" },
  },

  "add member": {
    ...RAFT,
    args: { node_id: string, address: string, learner: boolean },
    routes: ["POST /admin/cluster/add"],
  },
  "remove member": { ...RAFT, args: { node_id: string }, routes: ["POST /admin/cluster/remove"] },
  "promote member": {
    ...RAFT,
    args: { node_id: string },
    routes: ["POST /admin/cluster/promote"],
    sentAs: { raft: "promote", multi_region: "promote" },
  },
  "demote member": { ...RAFT, args: { node_id: string }, routes: ["POST /admin/cluster/demote"] },

  promote: {
    ...PAIR,
    args: { force: boolean, others_stopped: boolean },
    routes: ["POST /admin/promote"],
  },
  "switch over": { ...PAIR, args: { target: string }, routes: ["POST /admin/switchover"] },
  "pause failover": { ...PAIR, args: { for_ms: integer }, routes: ["POST /admin/failover/pause"] },
  "resume failover": { ...PAIR, routes: ["POST /admin/failover/resume"] },
  "list salvage": { ...REPLICATED, routes: ["GET /admin/salvage"] },
  "show salvage": {
    ...REPLICATED,
    args: {
      id: string,
      after: { ...integer, minimum: 0, ...cursor },
      limit: { ...pageSize, default: 1_000 },
    },
    routes: ["GET /admin/salvage/:id"],
  },
  "replay salvage": {
    ...REPLICATED,
    ...BULK,
    args: { id: string, force: boolean },
    routes: ["POST /admin/salvage/:id/replay"],
  },
  "discard salvage": {
    ...REPLICATED,
    args: { id: string },
    routes: ["POST /admin/salvage/:id/discard"],
  },

  "region status": { ...REGIONS, routes: ["GET /admin/region"] },
  "promote region": {
    ...REGIONS,
    args: { region: string },
    routes: ["POST /admin/region/promote"],
  },
  "give up region": {
    ...REGIONS,
    args: { region: string },
    routes: ["POST /admin/region/give-up"],
  },
  "readmit region": {
    ...REGIONS,
    args: { region: string },
    routes: ["POST /admin/region/readmit"],
  },
  "adopt region": { ...REGIONS, routes: ["POST /admin/region/adopt"] },
  "verify regions": { ...REGIONS, ...BULK },
  "rejoin region": {
    ...REGIONS,
    ...BULK,
    args: { from: string, confirm: boolean },
    routes: ["POST /admin/region/rejoin"],
  },
  "repair region": {
    ...REGIONS,
    ...BULK,
    args: { from: string, confirm: boolean },
    routes: ["POST /admin/region/repair"],
  },

  // The service executes these on the graph's storage.
  "list conflicts": {
    ...REGIONS,
    args: {
      state: { enum: ["open", "ended"], default: "open" },
      after: { ...string, ...cursor },
      limit: { ...pageSize, default: 100 },
    },
    routes: ["GET /admin/conflicts"],
  },
  "show conflict": { ...REGIONS, args: { id: string }, routes: ["GET /admin/conflicts/:id"] },
  "resolve conflict": {
    ...REGIONS,
    args: {
      id: string,
      keep: { enum: ["winner", "loser"] },
      origin: string,
      seq: { ...integer, minimum: 1 },
      value: {},
    },
    routes: ["POST /admin/conflicts/:id/resolve"],
    takesRequestId: true,
  },
} as const satisfies Record<string, AdminCommandSpec>;

type Table = typeof TABLE;
export type AdminAction = keyof Table;
/** The commands that have an HTTP route. */
export type RoutedAction = {
  [Action in AdminAction]: Table[Action] extends { routes: object } ? Action : never;
}[AdminAction];

export const ADMIN_COMMANDS: Readonly<Record<AdminAction, AdminCommandSpec>> = TABLE;

type Scalars = { string: string; boolean: boolean; integer: number };
type ValueOf<Schema> = Schema extends { type: keyof Scalars } ? Scalars[Schema["type"]] : JsonValue;

export type AdminArgs<Action extends AdminAction> = Table[Action] extends { args: infer Args }
  ? { readonly [Name in keyof Args]?: ValueOf<Args[Name]> | undefined }
  : Readonly<Record<string, never>>;

export interface AdminRoute {
  readonly method: "GET" | "POST";
  readonly url: string;
}

export function routesOf(action: AdminAction): readonly AdminRoute[] {
  return (ADMIN_COMMANDS[action].routes ?? []).map((route) => {
    const [method, url] = route.split(" ");
    return { method, url } as AdminRoute;
  });
}
