/** The probes for orchestrators and load balancers, which every HTTP listener answers alike. */

import { parse } from "node:querystring";
import type { Awaitable } from "../../base/index.ts";
import type { ApplicationStatus } from "../../replication/client/application-status.ts";
import { pathDefectIn } from "../../replication/client/state-problems.ts";
import { failureOf } from "../../replication/health/verdict.ts";
import type { Health } from "../../replication/index.ts";
import { booleanParam, integerParam, type Query } from "../http/query-string.ts";
import {
  CHECK_NAMES,
  type CheckName,
  type CheckResult,
  toCheckName,
} from "../monitoring/health-checks.ts";
import { redactText } from "../monitoring/redaction.ts";

export interface ProbedNode {
  checks(names: readonly CheckName[]): Promise<readonly CheckResult[]>;
  /** Absent on a witness, which has no role. */
  health?(): Promise<Health>;
  application?(): ApplicationStatus | undefined;
  canRead?(health: Health): Promise<boolean>;
}

export interface ProbeResult {
  readonly status: 200 | 503;
  /** Plain text, or an object to send as JSON. */
  readonly body: string | object;
}

type RoleProbe = (health: Health, query: Query, node: ProbedNode) => Awaitable<boolean>;

/** A node without disk space still serves reads. */
function serves(health: Health): boolean {
  const problems = health.problems;
  return health.state !== "stopping" && !failureOf("log", problems) && !failureOf("loop", problems);
}

const servesReads: RoleProbe = (health, _query, node) =>
  serves(health) && (node.canRead?.(health) ?? true);

/** A program that manages its node runs on every member, and reports no status. */
const servesApplication: RoleProbe = (health, query, node) =>
  (node.application?.()?.state ?? "serving") === "serving" &&
  !pathDefectIn(health.problems) &&
  servesReads(health, query, node);

const leads = ({ isLeader, state }: Health): boolean => isLeader && state === "ready";

function follows(health: Health, query: Query): boolean {
  const lagMax = integerParam(query, "lag", { min: 0, max: Number.MAX_SAFE_INTEGER });
  const hasLeader = !health.isLeader && health.leaderId !== null;
  return hasLeader && serves(health) && health.lagEntries <= (lagMax ?? Infinity);
}

const ROLE_PROBES = new Map<string, RoleProbe>([
  ["/primary", leads],
  ["/leader", leads],
  ["/replica", follows],
  ["/read-only", servesReads],
  ["/serving", servesApplication],
  ["/sync", (health) => serves(health) && !health.isLeader && health.inSync === true],
]);

/** Splits a request's target. Some clients append a path to a URL that ends with a slash. */
export function parseTarget(url = "/"): { readonly path: string; readonly query: Query } {
  const [path = "", query = ""] = url.split("?", 2);
  return { path: path.replace(/^\/+/, "/").replace(/(?<=.)\/$/, ""), query: parse(query) as Query };
}

/**
 * @returns undefined if the path is not a probe
 * @throws ReplicationError `INVALID` for an unknown check or an invalid parameter
 */
export async function probe(
  node: ProbedNode,
  path: string,
  query: Query,
  isClosing: boolean,
): Promise<ProbeResult | undefined> {
  const names = checksOf(path, query);
  if (names !== undefined) {
    const checks = [...(await node.checks(names))];
    if (path === "/livez" && checks.every(({ ok }) => ok))
      checks.push(...(await failedNodeChecks(node)));
    return report(checks.map(redacted), query, isClosing && path === "/readyz");
  }
  const matches = ROLE_PROBES.get(path);
  if (node.health === undefined || (matches === undefined && path !== "/startupz"))
    return undefined;
  const health = await node.health();
  const { role, state, reason, lagEntries } = health;
  if (matches === undefined)
    return result(state !== "starting" && state !== "failed", redacted({ state, reason }));
  const isOk = !isClosing && (await matches(health, query, node));
  return result(isOk, { role, state, lag_entries: lagEntries });
}

/** An unmodified application cannot notice that its node has failed, and exit. */
async function failedNodeChecks(node: ProbedNode): Promise<readonly CheckResult[]> {
  const health = node.application?.() && (await node.health?.());
  return health?.state === "failed" ? [{ name: "log", ok: false, reason: health.reason }] : [];
}

/** Probes need no credentials, so their reasons quote no data. */
function redacted<T extends Pick<CheckResult, "reason">>(status: T): T {
  return { ...status, reason: status.reason && redactText(status.reason) };
}

function checksOf(path: string, { exclude = [] }: Query): readonly CheckName[] | undefined {
  if (path === "/livez") return ["loop"];
  if (path.startsWith("/readyz/")) return [toCheckName(path.slice("/readyz/".length))];
  if (path !== "/readyz") return undefined;
  const excluded = [exclude].flat().map(toCheckName);
  return CHECK_NAMES.filter((name) => !excluded.includes(name));
}

function report(checks: readonly CheckResult[], query: Query, isClosing: boolean): ProbeResult {
  const failed = checks.filter(({ ok }) => !ok).map(({ name, reason }) => ({ name, reason }));
  const isOk = !isClosing && failed.length === 0;
  const reason = "the node is shutting down";
  if (booleanParam(query, "verbose"))
    return result(isOk, `${checks.map(line).join("\n")}\n${isClosing ? `${reason}\n` : ""}`);
  return result(isOk, { status: isOk ? "ok" : "failed", ...(isClosing && { reason }), failed });
}

function result(isOk: boolean, body: ProbeResult["body"]): ProbeResult {
  return { status: isOk ? 200 : 503, body };
}

function line({ name, ok, reason }: CheckResult): string {
  return ok ? `[+] ${name} ok` : `[-] ${name} failed: ${reason}`;
}
