import type { Position } from "../../base/index.js";
import type { FlagStore } from "../../hrana/client-flags.js";
import { CLIENT_FLAGS_LEVEL, type FlagChanges } from "../../sqlite/client-flags.js";
import type { SqliteNodeDeps } from "../../sqlite/database.js";
import { readMetadata } from "../../sqlite/metadata.js";

/** The topic and its request are a peer format. */
const TOPIC = "sqlite await position";
const MEMBER_WAIT_MS = 1_000;

/** The flags about a listener's clients, in the replicated file. */
export function flagStore(
  { machine, replicator }: SqliteNodeDeps,
  write: (changes: FlagChanges) => Promise<Position>,
): FlagStore {
  const isStandalone = replicator.mode() === "standalone";
  const awaitApplied = (after: Position): Promise<Position> => replicator.read("ONE", { after });
  replicator.memberCalls.serve(TOPIC, awaitApplied);
  return {
    async read(isLinearizable) {
      if (isLinearizable && !isStandalone) await replicator.read("LEADER");
      while (machine.replacing !== undefined) await machine.replacing;
      return readMetadata(machine.reader.connection).clientFlags ?? [];
    },
    async write(changes) {
      // This node may not have applied the upgrade yet.
      if (machine.format().level < CLIENT_FLAGS_LEVEL) await replicator.read("LEADER");
      if (machine.format().level < CLIENT_FLAGS_LEVEL) return false;
      const { index, term } = await write(changes);
      await awaitApplied({ index, term });
      if (!isStandalone)
        await replicator.memberCalls.call(null, TOPIC, { index, term }, MEMBER_WAIT_MS);
      return true;
    },
  };
}
