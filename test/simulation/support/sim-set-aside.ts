import { SetAside, type SetAsideDeps } from "../../../pkg/replication/set-aside/index.ts";

/** Set-aside data in the root of a simulated disk, for nodes that are wired by hand. */
export function simSetAside(
  deps: Pick<SetAsideDeps, "stateMachine" | "fileSystem" | "clock" | "logger">,
  bytesMax = Number.POSITIVE_INFINITY,
): SetAside {
  return new SetAside({
    ...deps,
    directories: { dataDir: "/", replicationDir: "/" },
    origin: { clusterId: "simulation", nodeId: "simulated" },
    bytesMax,
    reserveBytes: 0,
  });
}
