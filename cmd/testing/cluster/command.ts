/**
 * `nornic-replication cluster`. Without a subcommand it runs the nodes (`run-cluster.ts`). With one
 * it acts on a running cluster (`faults.ts`), which it finds through the data directory.
 */

import { messageOf } from "../../../pkg/base/message-of.ts";
import { EXIT } from "../../exit-codes.ts";
import { parseCommandLine, UsageError } from "./command-line.ts";
import { runSubcommand } from "./faults.ts";
import { planCluster } from "./plan.ts";
import { runCluster } from "./run-cluster.ts";

const HELP = `usage: nornic-replication cluster [options] [SCRIPT | -- COMMAND…]

Runs a cluster on this machine until Ctrl-C. Each node runs nornicd, or your program, which must
open its node with { env: process.env }.

  --mode MODE          standalone, ha_standby, raft or multi_region
                       (default: NORNICDB_CLUSTER_MODE, then raft)
  --nodes N            data nodes (default: 3 in raft, 2 in ha_standby, 1 per region)
  --primary-region R   in multi_region: eu or us commits all writes (default: eu for SQLite and
                       state machines; the graph runs active-active)
  --join N             run only node N, which joins the running Raft cluster
  --run                run your program as "nornic-replication run" does: only on the leader, and
                       again after a failure; requires NORNICDB_FILES or NORNICDB_SQLITE_FILE
  --instances one|all  with --run: as the option of "run"
  --data-dir DIR       default: ./data/cluster, ./data/pair, ./data/regions or ./data/single;
                       ./.nornic-cluster and so on if NORNICDB_FILES includes ./data
  --port PORT          the variable PORT of your program (default: 8080)
  --http-port PORT     HTTP, or the admin listener of your program (default: 7474)
  --cluster-port PORT  traffic between nodes (default: 7688)
  --bolt-port PORT     default: 7687, 7697, …
  --sql-port PORT      enables SQL

PORT is the first of a range, a list with one port for each node, or 0 for free ports.

In another terminal, in the same directory or with the same --data-dir:

  cluster status                   show the nodes and the cut links
  cluster kill NODE…               kill nodes with SIGKILL
  cluster restart [NODE…]          restart nodes (default: those that are down)
  cluster cut NODE [NODE]          cut the link between two nodes, or all links of one
  cluster cut NODE [NODE] -- CMD…  the same, only while CMD runs
  cluster heal [NODE [NODE]]       restore links (default: all)

NODE is the name of a node or a region, or "leader".
`;

/** @returns the exit code */
export async function clusterCommand(args: readonly string[]): Promise<number> {
  try {
    const line = parseCommandLine(args);
    if (line.flags.help) {
      process.stdout.write(HELP);
      return EXIT.ok;
    }
    if (line.subcommand !== undefined) return await runSubcommand(line.subcommand, line);
    return await runCluster(await planCluster(line, process.env));
  } catch (error) {
    process.stderr.write(`${messageOf(error)}\n`);
    return error instanceof UsageError ? EXIT.usage : EXIT.failed;
  }
}
