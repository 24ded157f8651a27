import path from "node:path";
import { systemTimers } from "../../../pkg/runtime/node/index.ts";
import type { Command } from "../command.ts";
import { IS_SINGLE_THREADED, program, THREAD_SETTINGS } from "../program.ts";

export const open: Command = {
  usage: "open NAME: opens an embedded standalone replicator on the data directory of node NAME",
  async run(context, args) {
    const name = args.word(0, "the name");
    const directory = path.join(context.home, name);
    const { config } = program.loadConfig({
      env: {
        NORNICDB_CLUSTER_NODE_ID: name,
        NORNICDB_DATA_DIR: directory,
        NORNICDB_CLUSTER_DATA_DIR: path.join(directory, "replication"),
        ...THREAD_SETTINGS,
      },
    });
    const storage = await program.openSqliteStorage({
      path: path.join(directory, "graph.db"),
      threads: IS_SINGLE_THREADED ? "single" : "worker",
      timers: systemTimers,
    });
    context.libraries.set(name, program.createReplicator(config, storage));
    return "opened";
  },
};
