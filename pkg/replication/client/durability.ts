import { ReplicationError } from "../errors.ts";
import { DURABILITIES, type Durability, type Mode } from "../replicator.ts";

/** The strongest write durability level that each replication mode can provide. */
const STRONGEST: Readonly<Record<Mode, Durability>> = {
  standalone: "local",
  ha_standby: "persisted",
  raft: "quorum",
  multi_region: "region",
};

/** @returns an `INVALID` error if the mode can never provide this durability */
export function durabilityRefusal(
  mode: Mode,
  durability: Durability,
  hasPrimaryRegion = false,
): ReplicationError | undefined {
  const strongest = STRONGEST[hasPrimaryRegion ? "raft" : mode];
  const supported = DURABILITIES.slice(0, DURABILITIES.indexOf(strongest) + 1);
  if (supported.includes(durability)) return undefined;
  const name = hasPrimaryRegion ? `${mode} with cluster.primary_region` : mode;
  const message = `durability: mode ${name} gives ${supported.join(", ")}`;
  return new ReplicationError("INVALID", message, { field: "durability" });
}
