import { peerList } from "../../../cmd/testing/launcher/index.ts";
import type { Arguments } from "../arguments.ts";
import type { Command } from "../command.ts";
import type { ScenarioContext } from "../context.ts";
import type { Member } from "../member.ts";
import { program } from "../program.ts";

const SETTING_ALIASES: Readonly<Record<string, string>> = {
  mode: "NORNICDB_CLUSTER_MODE",
  election: "NORNICDB_CLUSTER_RAFT_ELECTION_TIMEOUT",
  heartbeat: "NORNICDB_CLUSTER_RAFT_HEARTBEAT_TIMEOUT",
  lease: "NORNICDB_CLUSTER_RAFT_LEADER_LEASE_TIMEOUT",
  commit: "NORNICDB_CLUSTER_RAFT_COMMIT_TIMEOUT",
  trailing: "NORNICDB_CLUSTER_RAFT_TRAILING_LOGS",
  threshold: "NORNICDB_CLUSTER_RAFT_SNAPSHOT_THRESHOLD",
  role: "NORNICDB_CLUSTER_HA_ROLE",
  sync: "NORNICDB_CLUSTER_HA_SYNC_MODE",
  fallback: "NORNICDB_CLUSTER_HA_SYNC_FALLBACK",
  beat: "NORNICDB_CLUSTER_HA_HEARTBEAT_MS",
  failover: "NORNICDB_CLUSTER_HA_FAILOVER_TIMEOUT",
  auto: "NORNICDB_CLUSTER_HA_AUTO_FAILOVER",
  ttl: "NORNICDB_CLUSTER_HA_LEASE_TTL",
  policy: "NORNICDB_CLUSTER_HA_PARTITION_POLICY",
  region: "NORNICDB_CLUSTER_REGION_ID",
  primary: "NORNICDB_CLUSTER_PRIMARY_REGION",
  cross: "NORNICDB_CLUSTER_CROSS_REGION_MODE",
  strategy: "NORNICDB_CLUSTER_CONFLICT_STRATEGY",
};

/** The environment variables for the options that map directly to one setting. */
export function environmentOf(args: Arguments): Record<string, string> {
  const settings = Object.entries(SETTING_ALIASES).flatMap(([short, name]) => {
    const value = args.text(short);
    return value === undefined ? [] : [[name, value] as const];
  });
  return Object.fromEntries(settings);
}

/**
 * Applies settings given by their short names. A restart keeps the settings that are not given
 * again.
 */
export async function configure(context: ScenarioContext, ids: readonly string[], args: Arguments) {
  const members = await Promise.all(ids.map((id) => context.ensureMember(id)));
  const founders = args.text("founders");
  const environment = environmentOf(args);
  if (founders !== undefined) {
    const named = founders === "none" || founders === "alone" ? "" : founders;
    environment.NORNICDB_CLUSTER_RAFT_BOOTSTRAP = String(founders !== "none");
    environment.NORNICDB_CLUSTER_RAFT_PEERS = await resolvePeers(context, named);
  }
  const pair = args.text("pair");
  if (pair !== undefined) environment.NORNICDB_CLUSTER_HA_PEERS = await resolvePeers(context, pair);
  const witness = args.text("witness");
  if (witness !== undefined) {
    environment.NORNICDB_CLUSTER_HA_ARBITER = "witness";
    environment.NORNICDB_CLUSTER_HA_ARBITER_ADDR = (await context.ensureMember(witness)).address;
  }
  for (const member of members) member.configure(environment);
  return members;
}

/** The peer list for the named nodes, with their advertised addresses. */
async function resolvePeers(context: ScenarioContext, names: string): Promise<string> {
  const ids = names.split(",").filter((id) => id !== "");
  await Promise.all(ids.map((id) => context.ensureMember(id)));
  return peerList(ids, (id) => context.member(id).address);
}

export const start: Command = {
  usage:
    "start NODE,… [mode=M] [founders=NODE,…|alone|none] [pair=NODE,…] [role=R] [witness=NODE] [sync=M] [election=D] …",
  async run(context, args) {
    const members = await configure(context, args.list(0, "the nodes"), args);
    args.finish();
    const outcomes = await Promise.all(members.map((member) => startOne(context, member)));
    return [...new Set(outcomes)].join("; ");
  },
};

async function startOne(context: ScenarioContext, member: Member): Promise<string> {
  try {
    await member.start();
    return "started";
  } catch (error) {
    if (error instanceof program.ConfigError) return `refused: ${error.message.split("\n")[1]}`;
    if (!(error instanceof program.ReplicationError)) throw error;
    const { field, hint } = error.details;
    const message = [`refused: ${error.code} ${field ?? "-"}: ${error.message}`, hint].join("; ");
    return message.replaceAll(context.home, "").replace(/epoch \d+/g, "epoch N");
  }
}
