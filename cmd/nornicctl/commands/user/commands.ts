import type { Command } from "commander";
import { type CallOptions, Client, type ClientOptions, type Json } from "../../client.ts";
import { usageError } from "../../failure.ts";
import type { Io } from "../../io.ts";
import { type CommandResult, type Print, table } from "../../output.ts";
import { pathSegment } from "../../path-segment.ts";
import { list, object, responseResult, show, unexpected } from "../../response-fields.ts";
import { readPassword } from "./read-password.ts";

const PATH = "/admin/users";
const ROLES = "monitor, read, write, admin or backup";

interface Options extends ClientOptions {
  readonly passwordFile?: string;
  readonly changeRequired?: boolean;
  readonly role?: readonly string[];
  readonly grant?: readonly string[];
  readonly revoke?: readonly string[];
}

/** What one run of a subcommand needs. */
interface Call {
  readonly client: Client;
  readonly options: Options;
  readonly io: Io;
}

const collect = (text: string, before: readonly string[] = []) => [...before, ...text.split(",")];

const withPassword = (command: Command): Command =>
  command
    .option("--password-file <file>", "read the password from this file, not from standard input")
    .option("--change-required", "the user must change the password before doing anything else");

export function addUserCommands(program: Command, io: Io, print: Print): void {
  const user = program.command("user").description("manages the users stored in the cluster");
  const action = (command: Command, run: (call: Call, args: string[]) => Promise<CommandResult>) =>
    command.action(async () => {
      const options = command.optsWithGlobals<Options>();
      print(await run({ client: new Client(options, io.env), options, io }, command.args));
    });
  action(user.command("list").description("lists the users, their roles and status"), listUsers);
  action(
    withPassword(user.command("add <name>"))
      .description("creates a user on all nodes; prompts for the password")
      .requiredOption("--role <role>", `${ROLES}; repeatable`, collect),
    addUser,
  );
  action(
    withPassword(user.command("password [name]")).description(
      "sets a user's password; without a name, changes your own",
    ),
    setPassword,
  );
  action(
    user
      .command("role <name> [roles...]")
      .description(`replaces a user's roles: ${ROLES}`)
      .option("--grant <role>", "add this role; repeatable", collect)
      .option("--revoke <role>", "remove this role; repeatable", collect),
    setRoles,
  );
  action(
    user.command("suspend <name>").description("closes a user's connections and rejects new ones"),
    (call, [name = ""]) => alter(call, name, { suspended: true }, "suspended"),
  );
  action(
    user.command("activate <name>").description("lets a suspended user sign in again"),
    (call, [name = ""]) => alter(call, name, { suspended: false }, "activated"),
  );
  action(
    user.command("remove <name>").description("drops a user and closes the user's connections"),
    (call, [name = ""]) =>
      change(call, pathOf(name), { method: "DELETE" }, `removed ${show(name)}`),
  );
}

async function listUsers({ client }: Call): Promise<CommandResult> {
  const body = await client.json(PATH);
  if (!Array.isArray(body.users)) throw unexpected(client, PATH);
  const stored = list(body.users).map((one) => [show(one.name), rolesOf(one), statusOf(one)]);
  const configured = list(object(body.configured).credentials).map(({ name, role }) => [
    show(name),
    show(role),
    "in this node's configuration",
  ]);
  const rows = [...stored, ...configured];
  const text = rows.length === 0 ? "no users\n" : table([["name", "roles", "status"], ...rows]);
  return responseResult(client, body, text);
}

async function addUser(call: Call, [name]: string[]): Promise<CommandResult> {
  const { passwordFile, role: roles, changeRequired } = call.options;
  const password = await readPassword(passwordFile, call.io);
  const body = { name, password, roles, password_change_required: changeRequired };
  return change(call, PATH, { method: "POST", body }, `added ${show(name)}`);
}

async function setPassword(call: Call, [name]: string[]): Promise<CommandResult> {
  const { passwordFile, changeRequired = false, token = call.io.env.NORNICDB_TOKEN } = call.options;
  if (name !== undefined) {
    const password = await readPassword(passwordFile, call.io);
    const body = { password, password_change_required: changeRequired };
    return alter(call, name, body, "set the password of");
  }
  if (changeRequired || !token?.includes(":")) {
    const next = "name the user, or set NORNICDB_TOKEN to user:password to change your own";
    throw usageError("missing argument: name", next);
  }
  const password = await readPassword(passwordFile, call.io);
  const body = { old_password: token.slice(token.indexOf(":") + 1), password };
  return change(call, "/account/password", { method: "POST", body }, "changed your password");
}

async function setRoles(call: Call, [name = "", ...given]: string[]): Promise<CommandResult> {
  const { grant, revoke } = call.options;
  const roles = given.length === 0 ? undefined : given.flatMap((text) => collect(text));
  if ((roles ?? grant ?? revoke) !== undefined)
    return alter(call, name, { roles, grant, revoke }, "changed");
  const next = `name the roles (${ROLES}), or pass --grant or --revoke`;
  throw usageError("missing argument: roles", next);
}

const alter = (call: Call, name: string, body: Json, done: string): Promise<CommandResult> =>
  change(call, pathOf(name), { method: "PATCH", body }, `${done} ${show(name)}`);

async function change(
  { client }: Call,
  path: string,
  request: CallOptions,
  done: string,
): Promise<CommandResult> {
  const body = await client.json(path, request);
  const roles = body.user === undefined ? "" : `; roles: ${rolesOf(object(body.user))}`;
  return responseResult(client, body, `${done}${roles}\n`);
}

const pathOf = (name: string): string => `${PATH}/${pathSegment(name)}`;

const rolesOf = ({ roles }: Json): string =>
  Array.isArray(roles) && roles.length > 0 ? roles.map(show).join(", ") : "none";

function statusOf(user: Json): string {
  if (user.suspended === true) return "suspended";
  return user.password_change_required === true ? "must change the password" : "active";
}
