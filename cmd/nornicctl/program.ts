/**
 * The command tree of nornicctl.
 *
 * Each subcommand returns one result, printed as text or, with `--json`, as JSON. Every error is
 * converted to a code, a cause and a next step on standard error. Online subcommands call a node's
 * HTTP API; offline ones lock the data directory of a stopped node and are imported on demand.
 */

import { Argument, Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { stringifyJson } from "../../pkg/base/index.ts";
import { printableJson, printableLines } from "../../pkg/base/printable.ts";
import { sh } from "../../pkg/base/shell.ts";
import { VERSION } from "../../pkg/base/version.ts";
import { EXIT, type ExitCode } from "../exit-codes.ts";
import { Client, type ClientOptions } from "./client.ts";
import { addBackupCommands } from "./commands/backup/commands.ts";
import { conflictList, conflictResolve, conflictShow } from "./commands/conflicts.ts";
import { TOPICS, type Topic } from "./commands/explain/explanation.ts";
import { addFileCommands } from "./commands/files/commands.ts";
import {
  keepReplica,
  memberAdd,
  memberDemote,
  memberList,
  memberPromote,
  memberRemove,
  reseed,
  stepDown,
  transferLeader,
} from "./commands/member.ts";
import { reclaim } from "./commands/reclaim.ts";
import {
  regionAdopt,
  regionGiveUp,
  regionPromote,
  regionReadmit,
  regionStatus,
} from "./commands/region.ts";
import { regionRejoin, regionRepair } from "./commands/region-recovery.ts";
import type { RejoinOptions } from "./commands/rejoin/rejoin.ts";
import { type RolloutOptions, rollout } from "./commands/rollout.ts";
import { salvageDiscard, salvageList, salvageReplay, salvageShow } from "./commands/salvage.ts";
import { salvageScript } from "./commands/salvage-script.ts";
import type { SkipEntryOptions } from "./commands/skip-entry.ts";
import { addSqliteCommands } from "./commands/sqlite/commands.ts";
import { failoverPause, failoverResume, promote, switchOver } from "./commands/standby.ts";
import { history, lag, status, verify } from "./commands/status.ts";
import type { StateOptions } from "./commands/stopped-state.ts";
import { signalTransaction, transactionList } from "./commands/transactions.ts";
import { addTransferCommands } from "./commands/transfer/options.ts";
import { upgradeFinish, upgradeStatus } from "./commands/upgrade.ts";
import { addUserCommands } from "./commands/user/commands.ts";
import { wait } from "./commands/wait.ts";
import { type Failure, toFailure, usageError } from "./failure.ts";
import { groupHelpByTask } from "./help-groups.ts";
import type { Io } from "./io.ts";
import type { CommandResult, Print } from "./output.ts";
import { type ReadLevelOptions, readLevelOption } from "./read-level.ts";
import type { SettingsOptions } from "./settings.ts";
import type { CypherOptions } from "./shell/cypher/command.ts";
import { FORMATS, formatOf } from "./shell/printers.ts";
import type { SqlOptions } from "./shell/sql/command.ts";

type Globals = ClientOptions & { readonly json?: boolean };

interface Actions {
  readonly io: Io;
  readonly print: Print;
  /** Makes an action of a handler, which receives a client, the arguments and then the options. */
  readonly online: <Args extends unknown[]>(
    handler: (client: Client, ...args: Args) => Promise<CommandResult>,
  ) => (this: Command, ...args: Args) => Promise<void>;
}

/**
 * Runs one command line.
 * @param args - argv without the executable and the script
 * @returns the exit code, after all output has been written
 */
export async function runProgram(args: readonly string[], io: Io): Promise<ExitCode> {
  const json = args.includes("--json");
  let exit: ExitCode = EXIT.ok;
  const print: Print = (result) => {
    const write = result.toStderr ? io.err : io.out;
    write(json ? `${printableJson(stringifyJson(result.json))}\n` : printableLines(result.text));
    exit = result.exit;
  };
  const program = buildProgram(io, print);
  try {
    await program.parseAsync([...args], { from: "user" });
    return exit;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok;
    const failure =
      error instanceof CommanderError ? usage(error, program, args) : toFailure(error);
    io.err(json ? failureJson(failure) : failureText(failure));
    return failure.exit;
  }
}

function failureText({ code, message, next }: Failure): string {
  return printableLines(`${code}: ${message}\nnext: ${next}\n`);
}

function failureJson({ code, message, next, exit }: Failure): string {
  return `${printableJson(JSON.stringify({ error: { code, cause: message, next, exit } }))}\n`;
}

function usage(error: CommanderError, program: Command, args: readonly string[]): Failure {
  const help = error.code === "commander.help";
  const message = help
    ? `missing subcommand: ${subcommandsOf(program, args)}`
    : error.message.replace(/^error: /, "");
  const path = commandsOf(program, args).map((one) => one.name());
  const next = sh`nornicctl ${[...path, "--help"]}`;
  return usageError(message, next, { cause: error });
}

/** The subcommand path named by the arguments, outermost first. */
function commandsOf(program: Command, args: readonly string[]): readonly Command[] {
  const path: Command[] = [];
  for (const arg of args) {
    const next = (path.at(-1) ?? program).commands.find((one) => one.name() === arg);
    if (next !== undefined) path.push(next);
  }
  return path;
}

/** Lists the subcommands that may follow the arguments. */
function subcommandsOf(program: Command, args: readonly string[]): string {
  const last = commandsOf(program, args).at(-1) ?? program;
  const names = last.commands.map((one) => one.name());
  return `${names.slice(0, -1).join(", ")} or ${names.at(-1)}`;
}

/** An unset shell variable yields an empty argument. Only a statement may be empty. */
function rejectEmptyArguments(command: Command): void {
  const { args, registeredArguments } = command;
  const at = args.findIndex((arg) => arg.trim() === "");
  const name = at < 0 ? undefined : (registeredArguments[at] ?? registeredArguments.at(-1))?.name();
  if (name !== undefined && name !== "statement") command.error(`argument '${name}' is empty`);
}

function buildProgram(io: Io, print: Print): Command {
  const program = new Command("nornicctl")
    .description("Queries, administers, backs up and restores nornicd nodes.")
    .version(VERSION)
    .option("--endpoint <url[,url]>", "HTTP address of the node; several are tried in order")
    .option("--token <token>", "bearer token, or user:password")
    .option("--ca-file <file>", "PEM file with the CA certificates to trust for https")
    // Only `doctor` passes this, to the steps of its plan.
    .addOption(new Option("--tls-server-name <name>").hideHelp())
    .option("--json", "print JSON instead of text")
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: () => {},
    })
    .hook("preAction", (_program, command) => rejectEmptyArguments(command))
    .exitOverride();
  const online: Actions["online"] = (handler) =>
    async function (...args) {
      print(await handler(clientOf(this, io), ...args));
    };
  const actions = { io, print, online };
  addNodeCommands(program, actions);
  addCypher(program, io);
  addSql(program, io);
  addTransferCommands(program, io, print);
  addUserCommands(program, io, print);
  addMemberCommands(program, actions);
  addStandbyCommands(program, actions);
  addSalvageCommands(program, actions);
  addTransactionCommands(program, actions);
  addRollout(program, actions);
  addUpgradeCommands(program, actions);
  addRegionCommands(program, actions);
  addConflictCommands(program, actions);
  addWalCommands(program, actions);
  addDamageCommands(program, actions);
  addSetAsideCommands(program, actions);
  addSnapshotCommands(program, actions);
  addBackupCommands(program, { io, print, withSettings, count });
  for (const add of [addSqliteCommands, addFileCommands])
    add(program, { io, print, withSettings, count, clientOf: (one) => clientOf(one, io) });
  addConfigCommands(program, actions);
  addDoctor(program, actions);
  addSocketOption(program);
  groupHelpByTask(program);
  return program;
}

/** Adds `--data-dir` to the subcommands that only call a node. */
function addSocketOption(command: Command): void {
  for (const subcommand of command.commands) addSocketOption(subcommand);
  const existing = command.options.find(({ long }) => long === "--data-dir");
  // Released subcommands fall back to an address. An import must never reach another node.
  if (/^(sqlite|files)$/.test(command.parent?.name() ?? ""))
    existing?.implies({ usesOnlySocket: true });
  // `snapshot info` only reads its argument.
  if (command.commands.length > 0 || existing || command.name() === "info") return;
  const option = new Option(
    "--data-dir <folder>",
    "use the socket of the application that runs there",
  );
  command.addOption(option.implies({ usesOnlySocket: true })).hook("preAction", () => {
    const { endpoint, dataDir } = command.optsWithGlobals<Globals>();
    if (endpoint !== undefined && dataDir !== undefined)
      throw usageError("--endpoint and --data-dir both name the node", "omit one of them");
  });
}

/** Loaded on demand: online subcommands should not pay for importing storage and configuration. */
const offlineCommands = () => import("./commands/offline.ts");

const clientOf = (command: Command, io: Io) =>
  new Client(command.optsWithGlobals<Globals>(), io.env);

function count(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError("Expected a non-negative integer.");
  return Number(text);
}

const DURATION_UNITS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };

function durationMs(text: string): number {
  const [, amount, unit] = /^(\d{1,6})([smh])$/.exec(text) ?? [];
  const ms = Number(amount) * (DURATION_UNITS_MS[unit ?? ""] ?? Number.NaN);
  if (ms > 0) return ms;
  throw new InvalidArgumentError("Expected a duration like 30m or 2h.");
}

function addNodeCommands(program: Command, { io, print, online }: Actions): void {
  program
    .command("status")
    .description("shows role, log and members of the node; exit 2 if it is unhealthy")
    .action(online(status));
  program
    .command("wait")
    .description("waits until all nodes in --endpoint are ready; exit 2 after the timeout")
    .option("--timeout <duration>", "default 2m", durationMs)
    .action(async (_options, command: Command) => print(await wait(command.optsWithGlobals(), io)));
  program
    .command("lag")
    .description("shows the replication lag of the node and its peers")
    .option("--max <entries>", "exit 2 if any node lags by more entries", count)
    .action(online((client, options: { max?: number }) => lag(client, options.max)));
  program
    .command("history")
    .description("lists past role changes, and all events since the node started")
    .option("--limit <events>", "show only the latest events", count)
    .action(online((client, options: { limit?: number }) => history(client, options.limit)));
  program
    .command("explain")
    .description("explains why the leader changed, a node lags or writes are slow")
    .addArgument(new Argument("[topic]", "explain only this topic").choices(TOPICS))
    .action(async (topic: Topic | undefined, _options, command: Command) => {
      const { explain } = await import("./commands/explain/explain.ts");
      print(await explain(clientOf(command, io), topic, Date.now()));
    });
  program
    .command("verify")
    .description("verifies checksums and compares the replicas; exit 2 on a mismatch")
    .option(
      "--keep <id>",
      "replace every replica that differs from this one; old data is set aside",
    )
    .action(async ({ keep }: { keep?: string }, command: Command) => {
      const client = clientOf(command, io);
      print(await (keep === undefined ? verify(client, io) : keepReplica(client, keep)));
    });
}

function addCypher(program: Command, io: Io): void {
  const collect = (text: string, before: readonly string[]) => [...before, text];
  program
    .command("cypher")
    .description("runs openCypher; without a statement, reads standard input or opens a shell")
    .argument("[statement]", "openCypher statements, separated by semicolons")
    .option("-f, --file <file>", "run this script")
    .option(
      "--param <name=value>",
      "query parameter, also as 'name => expression'; repeatable",
      collect,
      [],
    )
    .addOption(new Option("--format <format>", "output format").choices(FORMATS))
    .option("--spreadsheet", "print CSV that spreadsheets read as UTF-8, and with formulas as text")
    .action(async (statement: string | undefined, _options, command: Command) => {
      const given = command.optsWithGlobals<CypherOptions & Globals>();
      const options = { ...given, format: formatOf(given) };
      // Loaded on demand: only this subcommand needs the Neo4j driver.
      const { cypher } = await import("./shell/cypher/command.ts");
      await cypher(statement, options, io, (failure) => io.err(failureText(failure)));
    });
}

function addSql(program: Command, io: Io): void {
  program
    .command("sql")
    .description("runs SQL; without a statement, reads standard input or opens a shell")
    .argument("[statement]", "SQL statements, separated by semicolons")
    .option("-f, --file <file>", "run this script")
    .addOption(new Option("--format <format>", "output format").choices(FORMATS))
    .option("--spreadsheet", "print CSV that spreadsheets read as UTF-8, and with formulas as text")
    .action(async (statement: string | undefined, _options, command: Command) => {
      const given = command.optsWithGlobals<SqlOptions & Globals>();
      const options = { ...given, format: formatOf(given) };
      const { sql } = await import("./shell/sql/command.ts");
      await sql(statement, options, io, (failure) => io.err(failureText(failure)));
    });
}

function addMemberCommands(program: Command, { io, print, online }: Actions): void {
  const member = program
    .command("member")
    .description("lists and changes the members of the cluster");
  member
    .command("list")
    .description("lists the members as the leader sees them")
    .action(online(memberList));
  member
    .command("add")
    .description("adds a node, which becomes a voter once it has caught up")
    .argument("<id>")
    .argument("<host:port>", "the node's advertised cluster address")
    .option("--learner", "add it as a non-voting member")
    .action(
      online((client, id: string, address: string, options: { learner?: boolean }) =>
        memberAdd(client, id, address, options.learner === true),
      ),
    );
  member
    .command("remove")
    .description("removes a node; refused if the remaining reachable voters are not a quorum")
    .argument("<id>")
    .action(online(memberRemove));
  member
    .command("promote")
    .description("promotes a learner to voter once it has caught up")
    .argument("<id>")
    .action(online(memberPromote));
  member
    .command("demote")
    .description(
      "makes a voter a learner; refused if the remaining reachable voters are not a quorum",
    )
    .argument("<id>")
    .action(online(memberDemote));
  program
    .command("reclaim")
    .description("returns the space of deleted data on a running node to the file system")
    .action(online(reclaim));
  program
    .command("reseed")
    .description("replaces the data of a running node with a snapshot from another node")
    .argument("<id>")
    .action(online(reseed));
  program
    .command("transfer-leader")
    .description("transfers leadership to the given node, or to the most up-to-date member")
    .argument("[id]")
    .action(online(transferLeader));
  program
    .command("step-down")
    .description("transfers leadership to the most up-to-date member")
    .action(online(stepDown));
  withStateKind(program.command("recover"))
    .description("after a permanent loss of quorum: makes this stopped node the only voter")
    .option("--yes", "apply the change; without it, this is a dry run")
    .option("--keep <side>", "this node's id or backup, if they differ or the backup is unreadable")
    .option(
      "--lost <name[,name]>",
      "supersede these members or regions, and keep the others",
      addNames,
    )
    .option("--from <id>", "with --lost: first copy the later entries of this running survivor")
    .action(async (options: SettingsOptions & { yes?: boolean; keep?: string }) => {
      const { recover, settingsFrom } = await offlineCommands();
      print(await recover(settingsFrom(options, io), options, io));
    });
}

function addNames(text: string, before: readonly string[] = []): string[] {
  return [...before, ...text.split(",")];
}

function addTransactionCommands(program: Command, { online }: Actions): void {
  const transactions = program
    .command("transactions")
    .description("lists and stops the transactions of a node");
  transactions
    .command("list")
    .description("shows running statements and open transactions, and which locks they wait for")
    .option("--all", "include idle SQL connections")
    .action(online((client, { all }: { all?: boolean }) => transactionList(client, all === true)));
  const descriptions = {
    cancel: "cancels the running statement of a transaction",
    terminate: "rolls back what a transaction has not committed, and closes its SQL connection",
  } as const;
  for (const action of ["cancel", "terminate"] as const) {
    transactions
      .command(`${action} <id>`)
      .description(descriptions[action])
      .action(online((client, id: string) => signalTransaction(client, id, action)));
  }
}

function addRollout(program: Command, { io, online }: Actions): void {
  program
    .command("rollout")
    .description(
      "moves the application to a member with a new release; back, unless it serves there",
    )
    .argument("<id>")
    .option("--timeout <duration>", "how long its start may take; default 10m", durationMs)
    .option("--stable <duration>", "how long it must serve; default 10s", durationMs)
    .action(
      online((client, id: string, options: RolloutOptions) => rollout(client, id, options, io)),
    );
}

function addUpgradeCommands(program: Command, { online }: Actions): void {
  const upgrade = program.command("upgrade").description("shows and finishes a rolling upgrade");
  upgrade
    .command("status")
    .description("shows the format level and what each member supports; exit 2 if one is too old")
    .action(online(upgradeStatus));
  upgrade
    .command("finish")
    .description("raises the format level; members cannot be downgraded afterwards")
    .action(online(upgradeFinish));
}

function addStandbyCommands(program: Command, { online }: Actions): void {
  program
    .command("promote")
    .description("promotes this standby to primary; refused if writes would be lost")
    .option(
      "--force",
      "promote even if acknowledged writes may be lost; the primary must be stopped first",
    )
    .option("--others-stopped", "confirm that all other nodes of the pair are stopped")
    .action(online(promote));
  program
    .command("switchover")
    .description("moves the primary role to a standby without losing a write")
    .argument("[id]", "default: the most up-to-date standby")
    .action(online(switchOver));
  const failover = program
    .command("failover")
    .description("pauses or resumes the automatic failover of a pair");
  failover
    .command("pause")
    .description("suspends automatic failover for a duration; the pause survives restarts")
    .option("--for <duration>", "for example 30m or 2h; at most 168h", durationMs, 3_600_000)
    .action(online((client, options: { for: number }) => failoverPause(client, options.for)));
  failover
    .command("resume")
    .description("resumes automatic failover")
    .action(online(failoverResume));
}

function addSalvageCommands(program: Command, { io, online }: Actions): void {
  const salvage = program
    .command("salvage")
    .description("recovers the writes that a failover has discarded");
  salvage
    .command("list")
    .description("lists the salvage files on the node")
    .action(online(salvageList));
  salvage
    .command("show")
    .description("shows the writes in a salvage file, one page at a time")
    .argument("<id>")
    .option("--after <index>", "start after this log index", count)
    .option("--limit <writes>", "page size, up to 1000 (default 1000)", count)
    .action(online(salvageShow));
  salvage
    .command("replay")
    .description("replays the writes on the primary, once each; they overwrite newer values")
    .argument("<id>")
    .option("--force", "confirm that a state machine's commands are right for the current data")
    .action(online(salvageReplay));
  salvage
    .command("script")
    .description("prints the writes of a SQLite file as a SQL script to review")
    .argument("<id>")
    .action(online((client, id: string) => salvageScript(client, id, io)));
  salvage
    .command("discard")
    .description("deletes a salvage file")
    .argument("<id>")
    .action(online(salvageDiscard));
}

function addRegionCommands(program: Command, { io, print, online }: Actions): void {
  const region = program.command("region").description("shows and manages the regions");
  region
    .command("status")
    .description("shows replication to the other regions; exit 2 if a stream is broken")
    .action(online(regionStatus));
  region
    .command("promote")
    .description("switches the primary region without loss; only marks an active-active region")
    .argument("[region]", "default: the region of the contacted node")
    .action(online(regionPromote));
  region
    .command("adopt")
    .description("turns a node restored from another region's snapshot into its own region")
    .action(online(regionAdopt));
  region
    .command("give-up <region>")
    .description("removes the learners of a lost region, or stops retaining changes for it")
    .action(online(regionGiveUp));
  region
    .command("readmit <region>")
    .description("resumes replication to a region that was given up")
    .action(online(regionReadmit));
  region
    .command("rejoin")
    .description("shows what each side of a fork between regions would lose, and resolves it")
    .option("--from <region>", "the region whose data replaces this region's")
    .option("--yes", "replace the data; without it nothing is changed")
    .action(online(regionRejoin));
  region
    .command("repair")
    .description("lists the entities that differ from another region's, and takes its copies")
    .requiredOption("--from <region>", "the region whose copies are right")
    .option("--yes", "replace the entities; without it nothing is changed")
    .action(online(regionRepair));
  withSettings(region.command("revert"))
    .description("converts a stopped node's data from the region format back to a plain graph")
    .option("--force", "convert even if the node has run in mode multi_region, as the only region")
    .action(async (options: SettingsOptions & { force?: boolean }) => {
      const { regionRevert, settingsFrom } = await offlineCommands();
      print(await regionRevert(settingsFrom(options, io), options.force === true, io));
    });
}

function addConflictCommands(program: Command, { online }: Actions): void {
  const conflicts = program
    .command("conflicts")
    .description("shows and resolves write conflicts between regions");
  conflicts
    .command("list")
    .description("lists the open conflicts")
    .option("--ended", "list recently resolved conflicts instead")
    .option("--limit <entities>", "maximum number of entities to list", count)
    .option("--after <key>", "continue after this key, the last of the previous page")
    .action(online(conflictList));
  conflicts
    .command("show")
    .description("shows every version of a conflict with its region and timestamp")
    .argument("<id>")
    .action(online(conflictShow));
  conflicts
    .command("resolve")
    .description("resolves a conflict for all regions")
    .argument("<id>")
    .option("--keep <side>", "winner, loser if there is only one, or the current data")
    .option("--loser <region:number>", "choose this losing version instead")
    .option("--value <json>", "set this value instead; property conflicts only")
    .option("--entity", "also end the entity's other conflicts, in favour of the same region")
    .action(online(conflictResolve));
}

/** Adds the options of the subcommands that load the node's settings. */
function withSettings(command: Command): Command {
  return command
    .option("--config <file>", "YAML file with the node's settings (NORNICDB_CONFIG)")
    .option("--data-dir <folder>", "the node's data directory (NORNICDB_DATA_DIR)");
}

function addWalCommands(program: Command, { io, print }: Actions): void {
  const wal = program
    .command("wal")
    .description("inspects and verifies the write-ahead log of a stopped node");
  withSettings(wal.command("info"))
    .description("shows the entry range, hard state and segments")
    .action(async (options: SettingsOptions) => {
      const { directoriesOf, settingsFrom, walInfo } = await offlineCommands();
      print(walInfo(directoriesOf(settingsFrom(options, io)), io));
    });
  withSettings(wal.command("verify"))
    .description("verifies every record; exit 2 if the log is corrupt")
    .option(
      "--cut <segment:byte>",
      "first truncate the log at this offset; the removed part is kept beside it",
    )
    .action(async (options: SettingsOptions & { cut?: string }) => {
      const { directoriesOf, settingsFrom, walCut, walVerify } = await offlineCommands();
      const directories = directoriesOf(settingsFrom(options, io));
      print(
        options.cut === undefined
          ? walVerify(directories, io)
          : await walCut(directories, options.cut, io),
      );
    });
}

type StateFlags = SettingsOptions & StateOptions;

function withStateKind(command: Command): Command {
  const help = "for your own StateMachine: a module that exports its stateKind";
  return withSettings(command).option("--state-kind <module>", help);
}

function addDamageCommands(program: Command, { io, print }: Actions): void {
  const damage = program
    .command("damage")
    .description("finds and repairs corrupt data on a stopped node");
  withStateKind(damage.command("list"))
    .description("scans all stored data and lists corrupt records; exit 2 if there are any")
    .action(async (options: StateFlags) => {
      const { damageList, settingsFrom } = await offlineCommands();
      print(await damageList(settingsFrom(options, io), options));
    });
  withStateKind(damage.command("repair"))
    .description("repairs the records that can be recovered exactly")
    .option("--accept-loss", "drop the records that cannot be repaired")
    .action(async (options: StateFlags & { acceptLoss?: boolean }) => {
      const { damageRepair, settingsFrom } = await offlineCommands();
      print(await damageRepair(settingsFrom(options, io), options.acceptLoss === true, options));
    });
  withStateKind(damage.command("repair-identity"))
    .description("rewrites a corrupt node.json or history.json, and keeps the store and the log")
    .action(async (options: StateFlags) => {
      const { repairIdentity, settingsFrom } = await offlineCommands();
      print(await repairIdentity(settingsFrom(options, io), options));
    });
}

function addSetAsideCommands(program: Command, { io, print }: Actions): void {
  const local = async (command: Command) => {
    const options = command.optsWithGlobals<SettingsOptions & Globals>();
    // Ignoring the flag would act on another node than the operator named.
    if (options.endpoint !== undefined) {
      const cause = "nothing was changed: this command uses the node's files, not --endpoint";
      const next = "run it on the node, with its --config FILE or --data-dir FOLDER";
      throw usageError(cause, next);
    }
    const commands = await offlineCommands();
    return { ...commands, loaded: commands.settingsFrom(options, io) };
  };
  withSettings(program.command("rejoin"))
    .description("resolves a forked or foreign history: shows what each side would lose")
    .option("--yes", "set this node's data aside; a running node does so at its next start")
    .addOption(new Option("--cancel", "withdraw a pending rejoin").conflicts("yes"))
    .option("--ignore-space", "proceed although the disk cannot hold both the old and the new data")
    .action(async (options: RejoinOptions, command: Command) => {
      const { rejoinNode, loaded } = await local(command);
      print(await rejoinNode(loaded, options));
    });
  withSettings(program.command("skip-entry"))
    .description("makes every member skip an entry at which the application's state machine fails")
    .argument("<index>", "from the event node_failed or apply_stalled", count)
    .option(
      "--force",
      "skip even if a member is unreachable; one that applied the entry then differs",
    )
    .option(
      "--wait <duration>",
      "time for the members to respond; default 15s, with --force 3s",
      durationMs,
    )
    .action(async (index: number, options: SkipEntryOptions, command: Command) => {
      const { skipFailedEntry, loaded } = await local(command);
      print(await skipFailedEntry(loaded, index, options));
    });
  const setAside = program
    .command("set-aside")
    .description("lists and discards the data that repairs, rejoins and restores replaced");
  withSettings(setAside.command("list"))
    .description("lists the set-aside data of this node; exit 2 if no further repair can start")
    .action(async (_options, command: Command) => {
      const { setAsideList, loaded } = await local(command);
      print(setAsideList(loaded));
    });
  withSettings(setAside.command("extract <name> <file>"))
    .description("writes a set-aside snapshot to a new file, in its state machine's own format")
    .action(async (name: string, file: string, _options, command: Command) => {
      const { setAsideExtract, loaded } = await local(command);
      print(await setAsideExtract(loaded, name, file));
    });
  withSettings(setAside.command("discard <name...>"))
    .description("deletes set-aside data permanently")
    .action(async (names: string[], _options, command: Command) => {
      const { setAsideDiscard, loaded } = await local(command);
      print(setAsideDiscard(loaded, names));
    });
}

function addSnapshotCommands(program: Command, { io, print }: Actions): void {
  const snapshot = program.command("snapshot").description("saves, verifies and restores backups");
  withStateKind(snapshot.command("save"))
    .description("saves a snapshot of the running node")
    .argument("<file>", "output file, or - for standard output")
    .option("--offline", "read the local data directory of a stopped node instead")
    .addOption(readLevelOption().conflicts("offline"))
    .action(
      async (
        file: string,
        options: StateFlags & ReadLevelOptions & { offline?: boolean },
        command,
      ) => {
        if (options.stateKind !== undefined && !options.offline)
          throw usageError("--state-kind needs --offline", "add it, or omit --state-kind");
        const { settingsFrom, snapshotSave, snapshotSaveOffline } = await offlineCommands();
        print(
          options.offline
            ? await snapshotSaveOffline(settingsFrom(options, io), file, io, options)
            : await snapshotSave(clientOf(command, io), file, io, options),
        );
      },
    );
  snapshot
    .command("info")
    .description("verifies a snapshot and shows its origin")
    .argument("<file>", "a snapshot, also gzipped, or - for standard input")
    .action(async (file: string) => print(await (await offlineCommands()).snapshotInfo(file, io)));
  withSettings(snapshot.command("restore"))
    .description("restores a snapshot into a stopped node")
    .argument("<file>", "a snapshot, also gzipped, or - for standard input")
    .option("--force", "replace existing data, which is set aside")
    .option(
      "--new-cluster <name>",
      "bootstrap a new cluster with this name and this node as its only member",
    )
    .action(async (file: string, options: RestoreFlags) => {
      const { force = false, newCluster } = options;
      const { settingsFrom, snapshotRestore } = await offlineCommands();
      const loaded = settingsFrom(options, io);
      print(await snapshotRestore({ file, loaded, force, newCluster }, io));
    });
}

interface RestoreFlags extends SettingsOptions {
  readonly force?: boolean;
  readonly newCluster?: string;
}

function addConfigCommands(program: Command, { io, print }: Actions): void {
  const config = program
    .command("config")
    .description("shows and checks the settings that nornicd would use");
  withSettings(config.command("show"))
    .description("prints the effective settings as YAML")
    .option("--origin", "also show where each value comes from")
    .action(async (options: SettingsOptions & { origin?: boolean }) =>
      print((await offlineCommands()).configShow(options, io)),
    );
  withSettings(config.command("check"))
    .description("validates the settings and lists every problem")
    .action(async (options: SettingsOptions) =>
      print((await offlineCommands()).configCheck(options, io)),
    );
  withSettings(program.command("report"))
    .description("writes a diagnostics file for bug reports, without secrets or user data")
    .argument("[file]", "must not exist; default: nornic-report-TIME.json")
    .action(async (file: string | undefined, options: SettingsOptions, command: Command) => {
      const { report } = await offlineCommands();
      print(await report(clientOf(command, io), { ...options, file }, io));
    });
}

function addDoctor(program: Command, { io, print }: Actions): void {
  const run = async (args: readonly string[]): Promise<CommandResult> => {
    const results: CommandResult[] = [];
    await buildProgram(io, (result) => results.push(result)).parseAsync(args, { from: "user" });
    return results[0] as CommandResult;
  };
  withStateKind(program.command("rebuild"))
    .description("replaces a stopped node's data by a chain of copies, as doctor prints it")
    .argument(
      "<copy...>",
      "NAME:INDEX, such as backup/snapshot:17 log:57; or first a snapshot file",
    )
    .action(async (copies: string[], options: SettingsOptions & { stateKind?: string }) => {
      const { rebuild, settingsFrom } = await offlineCommands();
      print(await rebuild(settingsFrom(options, io), copies, options, io));
    });
  withStateKind(program.command("doctor"))
    .description("checks a running or stopped node, and plans its recovery; exit 2 on a problem")
    .option("--yes", "run the steps of the plan; without it, nothing is changed")
    .option(
      "--lost <name[,name]>",
      "declare that these nodes or regions, or their disks, are permanently lost",
      addNames,
    )
    .option("--keep <side>", "if two sides may have acknowledged writes, the one to keep")
    .action(async (_options, command: Command) =>
      print(await (await offlineCommands()).doctor(command.optsWithGlobals(), io, run)),
    );
}
