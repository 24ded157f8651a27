import { existsSync } from "node:fs";
import { peekIdentity } from "../../../../pkg/data-dir/identity.ts";
import { walDirectory } from "../../../../pkg/data-dir/layout.ts";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.ts";
import { systemTimers } from "../../../../pkg/runtime/node/time.ts";
import { requestProblems } from "../../../../pkg/wiring/health-requests.ts";
import { Client } from "../../client.ts";
import { toFailure } from "../../failure.ts";
import { show } from "../../response-fields.ts";
import { directoriesOf } from "../../settings.ts";
import { isLocked } from "../data.ts";
import type { Finding } from "../finding.ts";
import { findNode, namesListener, ownEndpoint, runningNodeId } from "../own-node.ts";
import { examineNode, toFinding } from "../problems.ts";
import type { Context } from "./context.ts";
import { planUndecided } from "./failed-entry.ts";
import { chooseSide, type Plan, refusal } from "./plan.ts";
import { planRunning } from "./running.ts";
import { planStopped } from "./stopped.ts";

export interface Assessment {
  readonly findings: readonly Finding[];
  /** Undefined if nothing that was examined needs recovery. */
  readonly plan: Plan | undefined;
  /** False if there was neither a log nor a node that runs on this directory. */
  readonly hasData: boolean;
}

/** Changes nothing. */
export async function diagnose(context: Context): Promise<Assessment> {
  const { keep } = context.options;
  const assessment = await assess(context);
  return keep === undefined
    ? assessment
    : { ...assessment, plan: chooseSide(assessment.plan, keep) };
}

async function assess(context: Context): Promise<Assessment> {
  const { options, loaded, io } = context;
  const directories = directoriesOf(loaded);
  const isRunning = isLocked(directories);
  if (!isRunning && options.endpoint === undefined) {
    const hasData = existsSync(walDirectory(directories));
    return {
      plan: await planStopped(context),
      findings: await otherNodeFindings(context),
      hasData,
    };
  }
  // An application need not have an admin port, and this plan uses only its files.
  const hasEndpoint = (options.endpoint ?? (await ownEndpoint(loaded.config))) !== undefined;
  const undecided = hasEndpoint || options.lost ? undefined : planUndecided(directories);
  if (undecided !== undefined) return { plan: undecided, findings: [], hasData: true };
  const findings = await examineWithoutListener(context);
  if (findings !== undefined) return { plan: undefined, findings, hasData: true };
  const client = new Client({ ...options, endpoint: await endpointOf(context) }, io.env);
  const { health, problems } = await examineNode(client);
  const { nodeId, stored } = peekIdentity(nodeFileSystem(), directories.replicationDir);
  const isLocal =
    isRunning && health.node_id === nodeId && health.cluster_id === stored?.cluster_id;
  if (!isLocal && options.endpoint === undefined)
    throw refusal(`${client.endpoint} is not the node in ${directories.dataDir}`, NAME_ENDPOINT);
  const plan = await planRunning({ ...context, client, health, problems, isLocal });
  return { plan, findings: problems.map(toFinding), hasData: true };
}

/** Asks a running node through its directory. Undefined if it has a listener, or does not respond. */
async function examineWithoutListener({
  options,
  loaded,
}: Context): Promise<Finding[] | undefined> {
  const { config } = loaded;
  if ((options.endpoint ?? options.lost ?? options.keep) !== undefined) return undefined;
  if (config.admin !== undefined || namesListener(loaded, "http")) return undefined;
  const { replicationDir } = directoriesOf(loaded);
  // The graph's server listens at a default address.
  const listening = await runningNodeId(await ownEndpoint(config));
  if (listening === peekIdentity(nodeFileSystem(), replicationDir).nodeId) return undefined;
  const findings = (await requestProblems(replicationDir, systemTimers))?.map(toFinding);
  if (findings === undefined) return undefined;
  const node = { name: "running node", detail: "was examined through its data directory" };
  if (findings.length === 0) return [{ ...node, status: "ok" }];
  const next = "for a recovery plan, set admin.addr or stop the node";
  return [{ ...node, status: "warn", next }, ...findings];
}

/** Reports a node at the configured address that has not locked the directory. No plan acts on it. */
async function otherNodeFindings({ options, loaded, io }: Context): Promise<readonly Finding[]> {
  const client = await findNode(loaded.config, options, io);
  if (client === undefined) return [];
  const name = "running node";
  const next = "run doctor with that node's --config or --data-dir, or with --endpoint";
  try {
    const { health, problems } = await examineNode(client);
    const detail = `${show(health.node_id)} at ${client.endpoint} does not run on the files in ${directoriesOf(loaded).dataDir}`;
    return [{ name, status: "warn", detail, next }, ...problems.map(toFinding)];
  } catch (error) {
    return [{ name, status: "unknown", detail: toFailure(error).message, next }];
  }
}

const NAME_ENDPOINT = "pass the node's own address with --endpoint, or stop the node";

/** Ignores `NORNICDB_ENDPOINT`, which usually lists the whole cluster. */
export async function endpointOf({ options: { endpoint }, loaded }: Context): Promise<string> {
  if (endpoint?.includes(",")) throw refusal("--endpoint lists several nodes", NAME_ENDPOINT);
  const found = endpoint ?? (await ownEndpoint(loaded.config));
  if (found !== undefined) return found;
  throw refusal(
    "the node is running, and its settings name no HTTP or admin port",
    `set admin.addr, ${NAME_ENDPOINT}`,
  );
}
