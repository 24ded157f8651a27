import { openRegionStorage } from "../../../pkg/storage/index.ts";
import { DEFAULT_LOAD, type Library, openLibrary } from "./pair.ts";
import { benchCluster, type Environment, type LocalCluster } from "./processes.ts";

/** Two regions of one node each. Benchmarks run `eu` in this process and launch `us`. */
export function regionPair(directory: string): Promise<LocalCluster> {
  const regions = { eu: ["eu"], us: ["us"] };
  return benchCluster(directory, ["eu", "us"], { mode: "multi_region", regions });
}

export function openRegion(environment: Environment): Promise<Library> {
  return openLibrary(environment, DEFAULT_LOAD, openRegionStorage);
}

/** The remote region's lag in entries, as this region reports it; undefined while not streaming. */
export async function remoteLag({ replicator }: Library): Promise<number | undefined> {
  const { regions } = await replicator.health();
  const remote = regions?.[0];
  return remote?.state === "streaming" ? (remote.lagEntries ?? undefined) : undefined;
}
