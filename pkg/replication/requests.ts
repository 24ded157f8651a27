/**
 * Every request that a node serves besides reads and writes. A row says who may send the request
 * and where it runs; `Dispatcher` reads it. Names and arguments are peer formats.
 */

import type { JsonValue } from "../base/index.ts";
import type { Mode } from "./replicator.ts";

/** A JSON Schema, for the OpenAPI description. The command's handler validates the value. */
type ArgumentSchema = { readonly [keyword: string]: JsonValue };

export interface RequestSpec {
  readonly modes: readonly Mode[];
  /** Only the node's own client, or another member that addresses this node. By default, both. */
  readonly from?: "client" | "peer";
  /** A client's request is forwarded to the leader. By default it runs on the client's node. */
  readonly runsOnLeader?: boolean;
  /** By default, `runsOnLeader`. The argument `wait` overrides it. */
  readonly waitsForLeader?: boolean;
  /** It may be repeated after an unknown outcome. */
  readonly isIdempotent?: boolean;
  /** It can end the leadership: always, or if its argument `node_id` names the leader. */
  readonly movesLeader?: "always" | "if named";
  /** The timeout of a call to another member, if it is not that of a write; see `AdminRouter`. */
  readonly peerTimeout?: "poll" | "call" | "read" | "bulk";
  /**
   * By default, the replication mode. The transport's requests are served even if the node has failed
   * or cannot start. The graph's service executes its own, which never reach the node.
   */
  readonly servedBy?: "node" | "transport" | "service";
  /** The name in peer messages, where it differs. */
  readonly sentAs?: Readonly<Partial<Record<Mode, string>>>;
}

/** A request of an operator. The typed methods, the HTTP routes and `nornicctl` derive from it. */
interface AdminCommandSpec extends RequestSpec {
  readonly timeoutMs: number;
  /** Over HTTP: a path parameter if the route names it, otherwise in the query or the body. */
  readonly args?: Readonly<Record<string, ArgumentSchema>>;
  /** The route, then its aliases. */
  readonly routes?: readonly `${"GET" | "POST"} /admin/${string}`[];
  /** The route accepts an `Idempotency-Key` header. */
  readonly takesRequestId?: boolean;
}

/** Long enough for an election, or for the expiry of a dead primary's lease. */
const TIMEOUT_MS = 12_000;
/** For commands that read or write the whole state. */
const BULK = { timeoutMs: 240_000 } as const;

const inModes = <M extends Mode>(...modes: M[]) => ({ modes, timeoutMs: TIMEOUT_MS });
const ALL = inModes("standalone", "ha_standby", "raft", "multi_region");
const REPLICATED = inModes("ha_standby", "raft", "multi_region");
const RAFT = inModes("raft", "multi_region");
const PAIR = inModes("ha_standby");
const LEADER = { runsOnLeader: true } as const;
const REGIONS = { ...inModes("multi_region"), ...LEADER } as const;
const NODE = { ...ALL, from: "client", servedBy: "node" } as const;
const CLIENT = { ...REPLICATED, from: "client" } as const;
const PEER = { ...REPLICATED, from: "peer" } as const;
const RAFT_PEER = { ...RAFT, from: "peer" } as const;
const MEMBERSHIP = { ...RAFT, ...LEADER } as const;
const HANDOVER = { ...LEADER, movesLeader: "always" } as const;
const COMPARISON = { ...LEADER, ...BULK, peerTimeout: "bulk" } as const;
const CONFLICTS = { ...REGIONS, servedBy: "service" } as const;

const string = { type: "string" } as const;
const boolean = { type: "boolean" } as const;
const integer = { type: "integer" } as const;
const cursor = { description: "The `after` value of the previous page." } as const;
const pageSize = { ...integer, minimum: 1, maximum: 1_000 } as const;

const TABLE = {
  compact: { ...NODE, ...BULK, routes: ["POST /admin/raft/snapshot"] },
  "reclaim space": { ...NODE, timeoutMs: 3_600_000, routes: ["POST /admin/reclaim"] },
  "upgrade status": { ...ALL, routes: ["GET /admin/upgrade"] },
  "finish upgrade": { ...ALL, waitsForLeader: true, routes: ["POST /admin/upgrade/finish"] },
  // Ends before an HTTP client's default timeout of 10 s.
  accounts: { ...ALL, from: "client", timeoutMs: 8_000 },

  describe: {
    ...REPLICATED,
    ...LEADER,
    waitsForLeader: false,
    isIdempotent: true,
    args: { wait: boolean },
  },
  failovers: REPLICATED,
  verify: { ...REPLICATED, ...COMPARISON, isIdempotent: true },
  reseed: {
    ...REPLICATED,
    ...COMPARISON,
    args: { node_id: string },
    routes: ["POST /admin/reseed"],
  },
  "keep replica": {
    ...REPLICATED,
    ...COMPARISON,
    args: { node_id: string },
    routes: ["POST /admin/verify/keep"],
  },
  "transfer leadership": {
    ...REPLICATED,
    ...HANDOVER,
    args: { target: string },
    routes: ["POST /admin/cluster/transfer-leadership", "POST /admin/raft/transfer-leadership"],
    sentAs: { ha_standby: "switch over" },
  },
  "step down": {
    ...REPLICATED,
    ...HANDOVER,
    routes: ["POST /admin/raft/step-down"],
    sentAs: { ha_standby: "switch over" },
  },

  "add member": {
    ...MEMBERSHIP,
    args: { node_id: string, address: string, learner: boolean },
    routes: ["POST /admin/cluster/add"],
  },
  "remove member": {
    ...MEMBERSHIP,
    movesLeader: "if named",
    args: { node_id: string },
    routes: ["POST /admin/cluster/remove"],
  },
  "promote member": {
    ...MEMBERSHIP,
    args: { node_id: string },
    routes: ["POST /admin/cluster/promote"],
    sentAs: { raft: "promote", multi_region: "promote" },
  },
  "demote member": {
    ...MEMBERSHIP,
    movesLeader: "if named",
    args: { node_id: string },
    routes: ["POST /admin/cluster/demote"],
  },

  promote: {
    ...PAIR,
    args: { force: boolean, others_stopped: boolean },
    routes: ["POST /admin/promote"],
  },
  "switch over": {
    ...PAIR,
    ...HANDOVER,
    args: { target: string },
    routes: ["POST /admin/switchover"],
  },
  "pause failover": { ...PAIR, args: { for_ms: integer }, routes: ["POST /admin/failover/pause"] },
  "resume failover": { ...PAIR, routes: ["POST /admin/failover/resume"] },
  "list salvage": { ...CLIENT, routes: ["GET /admin/salvage"] },
  "show salvage": {
    ...CLIENT,
    args: {
      id: string,
      after: { ...integer, minimum: 0, ...cursor },
      limit: { ...pageSize, default: 1_000 },
    },
    routes: ["GET /admin/salvage/:id"],
  },
  "replay salvage": {
    ...CLIENT,
    ...BULK,
    waitsForLeader: true,
    args: { id: string, force: boolean },
    routes: ["POST /admin/salvage/:id/replay"],
  },
  "discard salvage": {
    ...CLIENT,
    args: { id: string },
    routes: ["POST /admin/salvage/:id/discard"],
  },

  "region status": { ...REGIONS, isIdempotent: true, routes: ["GET /admin/region"] },
  "promote region": {
    ...REGIONS,
    ...HANDOVER,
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
  "verify regions": { ...REGIONS, ...COMPARISON, isIdempotent: true },
  "rejoin region": {
    ...REGIONS,
    ...COMPARISON,
    args: { from: string, confirm: boolean },
    routes: ["POST /admin/region/rejoin"],
  },
  "repair region": {
    ...REGIONS,
    ...COMPARISON,
    args: { from: string, confirm: boolean },
    routes: ["POST /admin/region/repair"],
  },

  "list conflicts": {
    ...CONFLICTS,
    args: {
      state: { enum: ["open", "ended"], default: "open" },
      after: { ...string, ...cursor },
      limit: { ...pageSize, default: 100 },
    },
    routes: ["GET /admin/conflicts"],
  },
  "show conflict": { ...CONFLICTS, args: { id: string }, routes: ["GET /admin/conflicts/:id"] },
  "resolve conflict": {
    ...CONFLICTS,
    args: {
      id: string,
      keep: { enum: ["winner", "loser", "current"] },
      origin: string,
      seq: { ...integer, minimum: 1 },
      value: {},
      entity: boolean,
    },
    routes: ["POST /admin/conflicts/:id/resolve"],
    takesRequestId: true,
  },
} as const satisfies Record<string, AdminCommandSpec>;

const INTERNAL = {
  "load installed": NODE,
  "state modified": NODE,
  "activate backup": NODE,
  "expire writes": NODE,
  "history identity": NODE,
  coordinate: NODE,
  "raise version": ALL,
  "front ends": { ...REPLICATED, peerTimeout: "poll" },
  "call members": CLIENT,
  "record move": CLIENT,
  "member request": PEER,
  account: { ...PEER, peerTimeout: "call" },
  format: PEER,
  "log history": PEER,
  "read here": { ...PEER, peerTimeout: "read" },
  "shared settings": PEER,
  "sync latency": PEER,
  "skip entry": { ...PEER, servedBy: "transport" },
  "apply report": { ...PEER, servedBy: "transport" },
  "bootstrap report": RAFT_PEER,
  "log entries": RAFT_PEER,
  "member settings": RAFT_PEER,
  "move member": RAFT_PEER,
  "place member": RAFT_PEER,
  "pause failover here": { ...PAIR, from: "peer" },
  "read index": { ...PAIR, from: "peer" },
} as const satisfies Record<string, RequestSpec>;

type Rows = Table & typeof INTERNAL;
export type RequestName = keyof Rows;
/** The requests whose rows match `Where`, and those that a replication mode serves. */
export type RequestsWith<Where> = {
  [Name in RequestName]: Rows[Name] extends Where ? Name : never;
}[RequestName];
export type RequestsOf<M extends Mode> = Exclude<
  { [Name in RequestName]: M extends Rows[Name]["modes"][number] ? Name : never }[RequestName],
  RequestsWith<{ servedBy: string }>
>;

export const REQUESTS: ReadonlyMap<string, RequestSpec> = new Map(
  Object.entries({ ...TABLE, ...INTERNAL }),
);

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
