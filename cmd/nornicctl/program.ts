import { Argument, Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { stringifyJson } from "../../pkg/base/index.js";
import { VERSION } from "../../pkg/base/version.js";
import { EXIT, type ExitCode } from "../exit-codes.js";
import type { Answer } from "./answer.js";
import { Client, type ClientOptions } from "./client.js";
import {
  conflictList,
  conflictResolve,
  conflictShow,
  type ListOptions,
  type ResolveOptions,
} from "./conflict-verbs.js";
import type { CypherOptions } from "./cypher/cypher-verb.js";
import { FORMATS } from "./cypher/printers.js";
import { TOPICS, type Topic } from "./explanation.js";
import { Failure, toFailure } from "./failure.js";
import type { Io } from "./io.js";
import {
  memberAdd,
  memberList,
  memberPromote,
  memberRemove,
  reseed,
  stepDown,
  transferLeader,
} from "./member-verbs.js";
import { failoverPause, failoverResume, promote, switchOver } from "./pair-verbs.js";
import { printableLines } from "./printable.js";
import {
  regionAdopt,
  regionGiveUp,
  regionPromote,
  regionReadmit,
  regionStatus,
} from "./region-verbs.js";
import {
  type PageOptions,
  salvageDiscard,
  salvageList,
  salvageReplay,
  salvageShow,
} from "./salvage-verbs.js";
import type { SettingsOptions } from "./settings.js";
import type { SqlOptions } from "./sql/sql-verb.js";
import { upgradeFinish, upgradeStatus } from "./upgrade-verbs.js";
import { history, lag, status, verify } from "./verbs.js";

type Globals = ClientOptions & { readonly json?: boolean };
type Say = (answer: Answer) => void;

/**
 * Runs one command line.
 * @param args - without the names of node and of the program
 * @returns the exit code; everything has been said by then
 */
export async function runProgram(args: readonly string[], io: Io): Promise<ExitCode> {
  const json = args.includes("--json");
  let exit: ExitCode = EXIT.ok;
  const say: Say = (answer) => {
    const tell = answer.isAside ? io.err : io.out;
    tell(json ? `${stringifyJson(answer.json)}\n` : printableLines(answer.text));
    exit = answer.exit;
  };
  const program = buildProgram(io, say);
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
  return `${JSON.stringify({ error: { code, cause: message, next, exit } })}\n`;
}

function usage(error: CommanderError, program: Command, args: readonly string[]): Failure {
  const help = error.code === "commander.help";
  const message = help
    ? `missing subcommand: ${subcommandsOf(program, args)}`
    : error.message.replace(/^error: /, "");
  const path = commandsOf(program, args).map((one) => one.name());
  const next = ["nornicctl", ...path, "--help"].join(" ");
  return new Failure(EXIT.usage, "USAGE", message, next, { cause: error });
}

/** The commands that were given, from the outermost in. */
function commandsOf(program: Command, args: readonly string[]): readonly Command[] {
  const path: Command[] = [];
  for (const arg of args) {
    const next = (path.at(-1) ?? program).commands.find((one) => one.name() === arg);
    if (next !== undefined) path.push(next);
  }
  return path;
}

/** What may follow them. */
function subcommandsOf(program: Command, args: readonly string[]): string {
  const last = commandsOf(program, args).at(-1) ?? program;
  const names = last.commands.map((one) => one.name());
  return `${names.slice(0, -1).join(", ")} or ${names.at(-1)}`;
}

function buildProgram(io: Io, say: Say): Command {
  const program = new Command("nornicctl")
    .description("Queries, checks, backs up and restores a node of the graph store.")
    .version(VERSION)
    .option(
      "--endpoint <url[,url]>",
      "HTTP address of the node; of several, the first that answers",
    )
    .option("--token <token>", "bearer token, or user:password")
    .option("--ca-file <file>", "PEM file with the authorities to trust for https")
    .option("--json", "print JSON instead of text")
    .configureOutput({
      writeOut: (text) => io.out(text),
      writeErr: (text) => io.err(text),
      outputError: () => {},
    })
    .exitOverride();
  addNodeVerbs(program, io, say);
  addCypher(program, io);
  addSql(program, io);
  addMemberVerbs(program, io, say);
  addPairVerbs(program, io, say);
  addUpgradeVerbs(program, io, say);
  addRegionVerbs(program, io, say);
  addConflictVerbs(program, io, say);
  addWalVerbs(program, io, say);
  addDamageVerbs(program, io, say);
  addSnapshotVerbs(program, io, say);
  addConfigVerbs(program, io, say);
  return program;
}

/** What works on files needs storage and settings, which a question to a node does not wait for. */
const fileVerbs = () => import("./file-verbs.js");

const clientOf = (command: Command, io: Io) =>
  new Client(command.optsWithGlobals<Globals>(), io.env);

function count(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError("Give a whole number.");
  return Number(text);
}

const SPAN_UNITS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };

function spanMs(text: string): number {
  const [, amount, unit] = /^(\d{1,6})([smh])$/.exec(text) ?? [];
  const ms = Number(amount) * (SPAN_UNITS_MS[unit ?? ""] ?? Number.NaN);
  if (ms > 0) return ms;
  throw new InvalidArgumentError("Give a duration like 30m or 2h.");
}

function addNodeVerbs(program: Command, io: Io, say: Say): void {
  program
    .command("status")
    .description("shows role, log and members of the node; exit 2 if it is unhealthy")
    .action(async (_options, command: Command) => say(await status(clientOf(command, io))));
  program
    .command("lag")
    .description("shows the replication lag of the node and its peers")
    .option("--max <entries>", "exit 2 if one lags by more", count)
    .action(async (options: { max?: number }, command: Command) =>
      say(await lag(clientOf(command, io), options.max)),
    );
  program
    .command("history")
    .description("lists past role changes, and all events since the node started")
    .option("--limit <events>", "show only the latest", count)
    .action(async (options: { limit?: number }, command: Command) =>
      say(await history(clientOf(command, io), options.limit)),
    );
  program
    .command("explain")
    .description("tells why the leader changed, a node lags or writes are slow")
    .addArgument(new Argument("[topic]", "answer only this question").choices(TOPICS))
    .action(async (topic: Topic | undefined, _options, command: Command) => {
      const { explain } = await import("./explain.js");
      say(await explain(clientOf(command, io), topic, Date.now()));
    });
  program
    .command("verify")
    .description("compares stored data with what was applied; exit 2 if they differ")
    .action(async (_options, command: Command) => say(await verify(clientOf(command, io), io)));
}

function addCypher(program: Command, io: Io): void {
  const collect = (text: string, before: readonly string[]) => [...before, text];
  program
    .command("cypher")
    .description("runs openCypher; without a statement, reads standard input or opens a shell")
    .argument("[statement]", "openCypher; several are separated by semicolons")
    .option(
      "--param <name=value>",
      "a parameter, also as 'name => expression'; repeatable",
      collect,
      [],
    )
    .addOption(new Option("--format <format>", "how results are shown").choices(FORMATS))
    .action(async (statement: string | undefined, _options, command: Command) => {
      const { json, ...given } = command.optsWithGlobals<CypherOptions & Globals>();
      const options = { ...given, format: given.format ?? (json ? "json" : "table") };
      // Only this verb needs a driver.
      const { cypher } = await import("./cypher/cypher-verb.js");
      await cypher(statement, options, io, (failure) => io.err(failureText(failure)));
    });
}

function addSql(program: Command, io: Io): void {
  program
    .command("sql")
    .description("runs SQL; without a statement, reads standard input or opens a shell")
    .argument("[statement]", "SQL; several are separated by semicolons")
    .addOption(new Option("--format <format>", "how results are shown").choices(FORMATS))
    .action(async (statement: string | undefined, _options, command: Command) => {
      const { json, ...given } = command.optsWithGlobals<SqlOptions & Globals>();
      const options = { ...given, format: given.format ?? (json ? "json" : "table") };
      const { sql } = await import("./sql/sql-verb.js");
      await sql(statement, options, io, (failure) => io.err(failureText(failure)));
    });
}

function addMemberVerbs(program: Command, io: Io, say: Say): void {
  const member = program
    .command("member")
    .description("lists and changes the members of the cluster");
  member
    .command("list")
    .description("lists the members as the leader sees them")
    .action(async (_options, command: Command) => say(await memberList(clientOf(command, io))));
  member
    .command("add")
    .description("adds a node, which votes once it has caught up")
    .argument("<id>")
    .argument("<host:port>", "address where the other members reach it")
    .option("--learner", "add it without a vote")
    .action(async (id: string, address: string, options: { learner?: boolean }, command: Command) =>
      say(await memberAdd(clientOf(command, io), id, address, options.learner === true)),
    );
  member
    .command("remove")
    .description("removes a node; refused if the others that answer are no quorum")
    .argument("<id>")
    .action(async (id: string, _options, command: Command) =>
      say(await memberRemove(clientOf(command, io), id)),
    );
  member
    .command("promote")
    .description("gives a learner a vote once it has caught up")
    .argument("<id>")
    .action(async (id: string, _options, command: Command) =>
      say(await memberPromote(clientOf(command, io), id)),
    );
  program
    .command("reseed")
    .description("replaces all data of a running node by a fresh copy of another node's")
    .argument("<id>")
    .action(async (id: string, _options, command: Command) =>
      say(await reseed(clientOf(command, io), id)),
    );
  program
    .command("transfer-leader")
    .description("moves leadership to this node, or to the most up-to-date member")
    .argument("[id]")
    .action(async (id: string | undefined, _options, command: Command) =>
      say(await transferLeader(clientOf(command, io), id)),
    );
  program
    .command("step-down")
    .description("moves leadership to the most up-to-date member")
    .action(async (_options, command: Command) => say(await stepDown(clientOf(command, io))));
  withSettings(program.command("recover"))
    .description("after a permanent loss of quorum: makes this stopped node the only voter")
    .option("--yes", "do it; without this, only show what it would do")
    .action(async (options: SettingsOptions & { yes?: boolean }) => {
      const { recover, settingsFrom } = await fileVerbs();
      say(await recover(settingsFrom(options, io), options.yes === true));
    });
}

function addUpgradeVerbs(program: Command, io: Io, say: Say): void {
  const upgrade = program.command("upgrade").description("finishes an update to a new version");
  upgrade
    .command("status")
    .description("shows the format level and what each member supports; exit 2 if one is too old")
    .action(async (_options, command: Command) => say(await upgradeStatus(clientOf(command, io))));
  upgrade
    .command("finish")
    .description("raises the format level; no member can go back to an older version afterwards")
    .action(async (_options, command: Command) => say(await upgradeFinish(clientOf(command, io))));
}

function addPairVerbs(program: Command, io: Io, say: Say): void {
  program
    .command("promote")
    .description("makes this standby the primary; refused if writes would be lost")
    .option("--force", "promote even if acknowledged writes may be lost")
    .option("--others-stopped", "confirm that all other nodes of the pair are stopped")
    .action(async (options: { force?: boolean; othersStopped?: boolean }, command: Command) =>
      say(await promote(clientOf(command, io), options)),
    );
  program
    .command("switchover")
    .description("moves the primary role to a standby without losing a write")
    .argument("[id]", "default: the most up-to-date standby")
    .action(async (id: string | undefined, _options, command: Command) =>
      say(await switchOver(clientOf(command, io), id)),
    );
  const failover = program
    .command("failover")
    .description("pauses or resumes the automatic failover of a pair");
  failover
    .command("pause")
    .description(
      "stops standbys from taking over by themselves, for a time; restarts do not end it",
    )
    .option("--for <duration>", "like 30m or 2h, up to 168h", spanMs, 3_600_000)
    .action(async (options: { for: number }, command: Command) =>
      say(await failoverPause(clientOf(command, io), options.for)),
    );
  failover
    .command("resume")
    .description("lets standbys take over by themselves again")
    .action(async (_options, command: Command) => say(await failoverResume(clientOf(command, io))));
  const salvage = program
    .command("salvage")
    .description("recovers writes that only a failed primary had");
  salvage
    .command("list")
    .description("lists the salvage files on the node")
    .action(async (_options, command: Command) => say(await salvageList(clientOf(command, io))));
  const one = (name: string, description: string, verb: typeof salvageReplay) =>
    salvage
      .command(name)
      .description(description)
      .argument("<id>")
      .action(async (id: string, _options, command: Command) =>
        say(await verb(clientOf(command, io), id)),
      );
  salvage
    .command("show")
    .description("shows the writes in a salvage file, one page at a time")
    .argument("<id>")
    .option("--after <index>", "start after this log index", count)
    .option("--limit <writes>", "writes on the page, up to 1000 (default 1000)", count)
    .action(async (id: string, page: PageOptions, command: Command) =>
      say(await salvageShow(clientOf(command, io), id, page)),
    );
  one(
    "replay",
    "sends its writes to the primary, once each; they replace newer values",
    salvageReplay,
  );
  one("discard", "deletes a salvage file", salvageDiscard);
}

function addRegionVerbs(program: Command, io: Io, say: Say): void {
  const region = program.command("region").description("shows and manages the regions");
  const plain = (
    name: string,
    description: string,
    run: (client: Client) => Promise<Answer>,
  ): void => {
    region
      .command(name)
      .description(description)
      .action(async (_options, command: Command) => say(await run(clientOf(command, io))));
  };
  const other = (
    name: string,
    description: string,
    run: (client: Client, region: string) => Promise<Answer>,
  ): void => {
    region
      .command(name)
      .description(description)
      .argument("<region>")
      .action(async (named: string, _options, command: Command) =>
        say(await run(clientOf(command, io), named)),
      );
  };
  plain("status", "shows the other regions; exit 2 if one lacks writes made here", regionStatus);
  plain(
    "promote",
    "records the node's region as the one to use; all regions still take writes",
    regionPromote,
  );
  plain("adopt", "makes a node that was copied from another region its own region", regionAdopt);
  other("give-up", "stops keeping changes for a region that is lost", regionGiveUp);
  other("readmit", "lets a region that was given up go on from where it stopped", regionReadmit);
  withSettings(region.command("revert"))
    .description("converts a stopped node's data back from the format of a region")
    .option("--force", "also if it has run in mode multi_region, as the only region")
    .action(async (options: SettingsOptions & { force?: boolean }) => {
      const { regionRevert, settingsFrom } = await fileVerbs();
      say(await regionRevert(settingsFrom(options, io), options.force === true, io));
    });
}

function addConflictVerbs(program: Command, io: Io, say: Say): void {
  const conflicts = program
    .command("conflicts")
    .description("shows and resolves conflicting writes of several regions");
  conflicts
    .command("list")
    .description("lists the open conflicts")
    .option("--ended", "list those that ended recently instead")
    .option("--limit <things>", "list at most this many", count)
    .option("--after <key>", "continue after this key, which ended the previous page")
    .action(async (options: ListOptions, command: Command) =>
      say(await conflictList(clientOf(command, io), options)),
    );
  conflicts
    .command("show")
    .description("shows all sides of a conflict: who wrote what, and when")
    .argument("<id>")
    .action(async (id: string, _options, command: Command) =>
      say(await conflictShow(clientOf(command, io), id)),
    );
  conflicts
    .command("resolve")
    .description("resolves a conflict for all regions")
    .argument("<id>")
    .option("--keep <winner>", "keep the current winner")
    .option("--loser <region:number>", "take this loser instead")
    .option("--value <json>", "set this value instead; for a property")
    .action(async (id: string, options: ResolveOptions, command: Command) =>
      say(await conflictResolve(clientOf(command, io), id, options)),
    );
}

/** Options of verbs that work on the files of a stopped node. */
function withSettings(command: Command): Command {
  return command
    .option("--config <file>", "YAML file with the node's settings (NORNICDB_CONFIG)")
    .option("--data-dir <folder>", "the node's data directory (NORNICDB_DATA_DIR)");
}

function addWalVerbs(program: Command, io: Io, say: Say): void {
  const wal = program.command("wal").description("shows and checks the log of a stopped node");
  withSettings(wal.command("info"))
    .description("shows its first and last entry, hard state and segments")
    .action(async (options: SettingsOptions) => {
      const { foldersOf, settingsFrom, walInfo } = await fileVerbs();
      say(walInfo(foldersOf(settingsFrom(options, io)), io));
    });
  withSettings(wal.command("verify"))
    .description("checks every record; exit 2 if the log is damaged")
    .option("--cut <segment:byte>", "cut the log there first; the removed part is kept beside it")
    .action(async (options: SettingsOptions & { cut?: string }) => {
      const { foldersOf, settingsFrom, walCut, walVerify } = await fileVerbs();
      const place = foldersOf(settingsFrom(options, io));
      say(options.cut === undefined ? walVerify(place, io) : await walCut(place, options.cut, io));
    });
}

function addDamageVerbs(program: Command, io: Io, say: Say): void {
  const damage = program
    .command("damage")
    .description("finds and repairs damaged data of a stopped node");
  withSettings(damage.command("list"))
    .description("reads all stored data and lists the damage; exit 2 if there is any")
    .action(async (options: SettingsOptions) => {
      const { damageList, settingsFrom } = await fileVerbs();
      say(await damageList(settingsFrom(options, io)));
    });
  withSettings(damage.command("repair"))
    .description("repairs what can be restored exactly")
    .option("--accept-loss", "go on without what cannot be repaired")
    .action(async (options: SettingsOptions & { acceptLoss?: boolean }) => {
      const { damageRepair, settingsFrom } = await fileVerbs();
      say(await damageRepair(settingsFrom(options, io), options.acceptLoss === true));
    });
}

function addSnapshotVerbs(program: Command, io: Io, say: Say): void {
  const snapshot = program.command("snapshot").description("saves, checks and restores backups");
  withSettings(snapshot.command("save"))
    .description("saves a snapshot of the running node")
    .argument("<file>", "or - for standard output")
    .option("--offline", "copy the stopped node whose files are on this machine")
    .action(async (file: string, options: SettingsOptions & { offline?: boolean }, command) => {
      const { settingsFrom, snapshotSave, snapshotSaveOffline } = await fileVerbs();
      say(
        options.offline
          ? await snapshotSaveOffline(settingsFrom(options, io), file, io)
          : await snapshotSave(clientOf(command, io), file, io),
      );
    });
  snapshot
    .command("info")
    .description("verifies a snapshot and shows its origin")
    .argument("<file>")
    .action(async (file: string) => say(await (await fileVerbs()).snapshotInfo(file, io)));
  withSettings(snapshot.command("restore"))
    .description("restores a snapshot into a stopped node")
    .argument("<file>")
    .option("--force", "replace existing data, which is set aside")
    .option("--new-cluster <name>", "begins a cluster of that name, with this node alone")
    .action(async (file: string, options: RestoreFlags) => {
      const { force = false, newCluster } = options;
      const { settingsFrom, snapshotRestore } = await fileVerbs();
      const loaded = settingsFrom(options, io);
      say(await snapshotRestore({ file, loaded, force, newCluster }, io));
    });
}

interface RestoreFlags extends SettingsOptions {
  readonly force?: boolean;
  readonly newCluster?: string;
}

function addConfigVerbs(program: Command, io: Io, say: Say): void {
  const config = program
    .command("config")
    .description("shows and checks the settings that nornicd would use");
  withSettings(config.command("show"))
    .description("prints the effective settings as YAML")
    .option("--origin", "also show where each value comes from")
    .action(async (options: SettingsOptions & { origin?: boolean }) =>
      say((await fileVerbs()).configShow(options, io)),
    );
  withSettings(config.command("check"))
    .description("checks the settings and lists every mistake")
    .action(async (options: SettingsOptions) => say((await fileVerbs()).configCheck(options, io)));
  withSettings(program.command("report"))
    .description("writes what maintainers need into one file, without secrets and data")
    .argument("[file]", "a new one; by default nornic-report-TIME.json")
    .action(async (file: string | undefined, options: SettingsOptions, command: Command) => {
      const { report } = await fileVerbs();
      say(await report(clientOf(command, io), { ...options, file }, io));
    });
  withSettings(program.command("doctor"))
    .description("checks settings, machine, disk, log and ports; exit 2 if a check fails")
    .action(async (options: SettingsOptions) => say(await (await fileVerbs()).doctor(options, io)));
}
