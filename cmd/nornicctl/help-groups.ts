import type { Command } from "commander";

/** The subcommands by task, in the order of `nornicctl --help`. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  "Diagnose and recover (start here):": ["doctor"],
  "Monitor:": ["status", "wait", "explain", "lag", "history", "verify", "report"],
  "Query and load data:": ["cypher", "sql", "import", "export", "transactions"],
  "Configure and maintain:": ["config", "user", "rollout", "upgrade", "reclaim"],
  "Back up and restore:": ["backup", "restore", "snapshot", "sqlite", "files"],
  "Manage a Raft cluster:": ["member", "transfer-leader", "step-down"],
  "Manage a pair:": ["switchover", "failover", "promote"],
  "Manage regions:": ["region", "conflicts"],
  "Recover step by step:": [
    "recover",
    "rebuild",
    "rejoin",
    "reseed",
    "damage",
    "wal",
    "skip-entry",
    "set-aside",
    "salvage",
  ],
};
const OTHERS = "Other commands:";

export function groupHelpByTask(program: Command): void {
  const order = Object.values(GROUPS).flat();
  for (const command of program.commands) {
    const group = Object.entries(GROUPS).find(([, names]) => names.includes(command.name()));
    command.helpGroup(group?.[0] ?? OTHERS);
  }
  const rank = (command: Command): number => [...order, command.name()].indexOf(command.name());
  // Commander lists groups and commands in the order of this array.
  (program.commands as Command[]).sort((a, b) => rank(a) - rank(b));
  program.commandsGroup(OTHERS).helpCommand(true);
}
