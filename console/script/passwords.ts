/** Decides what may be written to the browser's storage. */
import { passwordOffset } from "../../pkg/base/redact-passwords.ts";
import { SECRET_PARAMETER } from "../../pkg/database/transfer/script/shell-commands.ts";
import { QUOTED } from "../query/cypher-syntax.ts";
import { inputsOf, type ScriptInput } from "./inputs.ts";

/** An application's own password, as in `{password: 'x'}`, which the server treats as data. */
const PASSWORD_PROPERTY = /(?:passw(?:or)?d|pwd)\w*[`'"\]]*\s*[:=]\s*['"]/i;
/** The commands with which Neo4j Browser and cypher-shell take credentials. */
const SIGN_IN_COMMAND = /^:(?:server|connect)\s/i;
/** As in `passenger`. */
const OTHER_WORD = /[Pp]ass(?=[a-z])(?!w|ph|code|key)/g;

const setsParameter = ({ kind, text }: ScriptInput): boolean =>
  kind === "command" && /^:params?\s+(?!clear\b)[^\s;]/i.test(text);

const isSecretParameter = (text: string): boolean =>
  SECRET_PARAMETER.test(text.replace(/^[\s/*]+/, "").replace(OTHER_WORD, ""));

/** Whether a script may contain a password, even in a comment or a mistyped statement. */
export function mayContainPassword(script: string): boolean {
  const inputs = inputsOf(script);
  const parts = inputs.map(({ text }) => text);
  const comments = (script.match(QUOTED) ?? [])
    .filter((text) => text.startsWith("/") && /(['"]).+\1/.test(text))
    .map((text) => text.slice(2));
  // `PASSWORD $name` reveals nothing, unless the script also gives the parameter its value.
  const hasValues = inputs.some(setsParameter);
  const setsPassword = (text: string) =>
    passwordOffset(hasValues ? text : text.replace(/\bPASSWORD\s+\$\w+/gi, "")) !== undefined;
  return (
    PASSWORD_PROPERTY.test(script) ||
    parts.some((text) => SIGN_IN_COMMAND.test(text)) ||
    [...parts, ...script.split(/[\n;]/)].some(isSecretParameter) ||
    [script, ...parts, ...comments].some(setsPassword)
  );
}

/**
 * The script as the history keeps it; undefined if it keeps nothing. The user does not ask for this,
 * so it is stricter than saving: any parameter may be the password of a later statement.
 */
export function historyEntryOf(script: string): string | undefined {
  const lines: (string | undefined)[] = script.split("\n");
  for (const { line, text } of inputsOf(script).filter(setsParameter))
    lines.fill(undefined, line - 1, line - 1 + text.split("\n").length);
  const entry = lines.filter((line) => line !== undefined).join("\n");
  // A :param that is left was mistyped, or is commented out.
  const isUnsafe = /password|(?:^|[\s;/]):params?\s+(?!clear\b)[^\s;]/i.test(entry);
  return entry.trim() === "" || isUnsafe || mayContainPassword(entry) ? undefined : entry;
}
