import { peekIdentity } from "../../../../pkg/data-dir/identity.js";
import { nodeFileSystem } from "../../../../pkg/runtime/node/file-system.js";
import { Client } from "../../client.js";
import { object, unexpected } from "../../response-fields.js";
import { directoriesOf } from "../../settings.js";
import { ownEndpoint } from "../clocks.js";
import { isLocked } from "../data.js";
import type { Context } from "./context.js";
import { chooseSide, type Plan, refusal } from "./plan.js";
import { planRunning } from "./running.js";
import { planStopped } from "./stopped.js";

/** Changes nothing. Returns undefined if the node needs no recovery. */
export async function diagnose(context: Context): Promise<Plan | undefined> {
  const { keep } = context.options;
  const plan = await planFor(context);
  return keep === undefined ? plan : chooseSide(plan, keep);
}

async function planFor(context: Context): Promise<Plan | undefined> {
  const { options, loaded, io } = context;
  const directories = directoriesOf(loaded);
  const isRunning = isLocked(directories);
  if (!isRunning && options.endpoint === undefined) return planStopped(context);
  const client = new Client({ ...options, endpoint: endpointOf(context) }, io.env);
  const health = object((await client.json("/health", { alsoOk: [503] })).replication);
  if (health.node_id === undefined) throw unexpected(client, "/health");
  const { nodeId, stored } = peekIdentity(nodeFileSystem(), directories.replicationDir);
  const isLocal =
    isRunning && health.node_id === nodeId && health.cluster_id === stored?.cluster_id;
  if (!isLocal && options.endpoint === undefined)
    throw refusal(`${client.endpoint} is not the node in ${directories.dataDir}`, NAME_ENDPOINT);
  return planRunning({ ...context, client, health, isLocal });
}

const NAME_ENDPOINT = "pass the node's own address with --endpoint, or stop the node";

/** Ignores `NORNICDB_ENDPOINT`, which usually lists the whole cluster. */
export function endpointOf({ options: { endpoint }, loaded: { config } }: Context): string {
  if (endpoint?.includes(",")) throw refusal("--endpoint lists several nodes", NAME_ENDPOINT);
  if (endpoint !== undefined) return endpoint;
  const { enabled, address } = config.admin ?? config.http;
  if (enabled && address.port !== 0) return ownEndpoint(config, address);
  throw refusal("the node is running, and its settings name no HTTP or admin port", NAME_ENDPOINT);
}
