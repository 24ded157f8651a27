#!/usr/bin/env node
/** Each subcommand is loaded on demand, so that `run` loads none of the development tools. */

import { EXIT } from "../exit-codes.ts";
import { requireSupportedNode } from "../require-node.ts";

const HELP = `usage: nornic-replication run [options] -- COMMAND…
       nornic-replication cluster [options] [SCRIPT]
       nornic-replication [options]

"run" starts this machine's member of a replicated SQLite database, and runs an application on it.
See run --help for its options.

"cluster" runs your program as several nodes on this machine, in any mode, and injects faults.
See cluster --help for its options.

  nornic-replication cluster app.mjs       three Raft nodes, with PORT set to 8080, 8081 and 8082
  nornic-replication cluster kill leader   in another terminal: cause a failover

Without either, it runs a local graph database for evaluation and tests, until Ctrl-C, and
prints the Bolt URL for Neo4j drivers, then the HTTP URL.

  --data DIR        keep the data in DIR (default: a temporary directory, deleted on exit)
  --snapshot FILE   restore a file from "nornicctl snapshot save" before the start
  --nodes N         run a Raft cluster of 3, 5 or 7 nodes (default: 1)
  --bolt-port PORT  default: 7687, or a free port if that is in use
  --http-port PORT  default: 7474, or a free port if that is in use
  --version         print the version

"cluster" and this database are for development. In production, use "run", your own program
or nornicd.
`;

/** @returns the exit code */
async function dispatch(args: readonly string[]): Promise<number> {
  const [name = "-", ...rest] = args;
  if (name === "run") return (await import("../run/command.ts")).runCommand(rest);
  if (name === "cluster")
    return (await import("../testing/cluster/command.ts")).clusterCommand(rest);
  if (name.startsWith("-"))
    return (await import("../testing/server-command.ts")).serverCommand(args, HELP);
  process.stderr.write(
    `nornic-replication: Unknown subcommand ${JSON.stringify(name)}: expected run or cluster; see --help\n`,
  );
  return EXIT.usage;
}

requireSupportedNode("nornic-replication");
process.exit(await dispatch(process.argv.slice(2)));
