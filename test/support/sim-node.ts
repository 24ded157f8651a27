import { type Config, loadConfig } from "../../pkg/config/index.ts";
import { GRAPH_KIND } from "../../pkg/database/wiring/graph-kind.ts";
import type { AnyReplicator } from "../../pkg/replication/client/index.ts";
import type { StateMachine } from "../../pkg/replication/ports/index.ts";
import type { Logger } from "../../pkg/runtime/index.ts";
import { SimMachine } from "../../pkg/simulation/index.ts";
import {
  createReplicatorOn,
  type NodeOptions,
  preloadModes,
} from "../../pkg/wiring/create-replicator.ts";
import type { StateKind } from "../../pkg/wiring/kinds/state-kind.ts";
import type { NodeSystem, SimulationHooks } from "../../pkg/wiring/node-system.ts";

// Virtual time does not wait for an import.
await preloadModes(GRAPH_KIND);

type Variables = Readonly<Record<string, string>>;

const configs = new Map<string, Config>();

/** The configuration that these environment variables give. */
export function configOf(env: Variables): Config {
  const key = JSON.stringify(env);
  if (!configs.has(key)) configs.set(key, loadConfig({ env }).config);
  return configs.get(key) as Config;
}

/** Like `configOf`, for one thread and for names without the prefix `NORNICDB_CLUSTER_`. */
export function clusterConfigOf(settings: Variables): Config {
  const entries = Object.entries({ THREADS: "single", ...settings });
  return configOf(
    Object.fromEntries(entries.map(([name, value]) => [`NORNICDB_CLUSTER_${name}`, value])),
  );
}

interface OpenOptions extends Pick<NodeOptions, "isRestored" | "limits" | "metrics"> {
  /** By default the graph. */
  readonly kind?: StateKind | undefined;
  readonly log?: Logger["log"];
  readonly hooks?: SimulationHooks;
  readonly services?: Pick<NodeSystem, "backupStore" | "etcdClient">;
}

/** A node of any mode and kind of state, which the production wiring builds on a simulated machine. */
export class SimNode extends SimMachine {
  /** Builds the replicator in the running process, or else in a new one. The caller starts it. */
  open(config: Config, storage: StateMachine, options: OpenOptions = {}): AnyReplicator {
    const { kind = GRAPH_KIND, log, services, hooks, ...others } = options;
    const system = this.system ?? this.spawn();
    const logger: Logger = {
      log: (...line) => {
        if (this.system === system) log?.(...line);
      },
      child: () => logger,
    };
    return createReplicatorOn({ ...system, ...services, hooks }, config, storage, {
      ...others,
      kind,
      logger,
    });
  }
}
