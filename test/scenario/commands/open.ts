import path from "node:path";
import { loadConfig } from "../../../pkg/config/index.js";
import { systemTimers } from "../../../pkg/runtime/node/index.js";
import { openSqliteStorage } from "../../../pkg/storage/index.js";
import { createReplicator } from "../../../pkg/wiring/index.js";
import type { Command } from "../command.js";

export const open: Command = {
  usage: "open NAME: opens an embedded standalone replicator on the data directory of node NAME",
  async run(context, args) {
    const name = args.word(0, "the name");
    const directory = path.join(context.home, name);
    const { config } = loadConfig({
      env: {
        NORNICDB_CLUSTER_NODE_ID: name,
        NORNICDB_DATA_DIR: directory,
        NORNICDB_CLUSTER_DATA_DIR: path.join(directory, "replication"),
        NORNICDB_CLUSTER_THREADS: "single",
      },
    });
    const storage = await openSqliteStorage({
      path: path.join(directory, "graph.db"),
      threads: "single",
      timers: systemTimers,
    });
    context.libraries.set(name, createReplicator(config, storage));
    return "opened";
  },
};
