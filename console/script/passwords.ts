/** Decides what may be written to the browser's storage. */
import { passwordOffset, quotesPassword } from "../../pkg/base/redact-passwords.ts";
import {
  parameterNames,
  setsSecretParameter,
} from "../../pkg/database/transfer/script/shell-commands.ts";
import { QUOTED } from "../query/cypher-syntax.ts";
import { inputsOf } from "./inputs.ts";

/** An application's own password, as in `{password: 'x'}`, which the server treats as data. */
const PASSWORD_PROPERTY = /(?:passw(?:or)?d|pwd)\w*[`'"\]]*\s*[:=]\s*['"]/i;
const PASSWORD_PARAMETER = /(?:passw(?:or)?d|pwd)\w*[`'"\]]*\s*[:=]\s*\$`?(\w+)/gi;
/** The commands with which Neo4j Browser and cypher-shell take credentials. */
const SIGN_IN_COMMAND = /^:(?:server|connect)\s/i;

/** The script's statements and commands, and each `:param` in it that is misplaced or commented out. */
function partsOf(script: string): readonly string[] {
  const parameters = script.match(/:params?\s.*/gi) ?? [];
  return [...inputsOf(script).map(({ text }) => text), ...parameters];
}

/** Whether a script sets a password, even in a comment or a mistyped statement. */
export function mayContainPassword(script: string): boolean {
  const parts = partsOf(script);
  const comments = (script.match(QUOTED) ?? []).filter((text) => text.startsWith("/"));
  // `PASSWORD $name` reveals nothing, unless the script also gives the parameter its value.
  const hasValues = parts.some((text) => parameterNames(text).length > 0);
  const setsPassword = (text: string) =>
    passwordOffset(hasValues ? text : text.replace(/\bPASSWORD\s+\$\w+/gi, "")) !== undefined;
  return (
    PASSWORD_PROPERTY.test(script) ||
    parts.some((text) => SIGN_IN_COMMAND.test(text) || setsSecretParameter(text)) ||
    comments.some((text) => quotesPassword(text.slice(2))) ||
    [script, ...parts].some(setsPassword)
  );
}

/** The history after a run, without the entries that set a parameter which the script uses as a password. */
export function historyAfter(script: string, earlier: readonly string[]): readonly string[] {
  const secrets = inputsOf(script).flatMap(({ text }) => {
    const rest = text.slice(passwordOffset(text) ?? text.length);
    const uses = [...rest.matchAll(/\$`?(\w+)/g), ...text.matchAll(PASSWORD_PARAMETER)];
    return uses.map(([, name]) => name);
  });
  const isSafe = (entry: string) =>
    secrets.length === 0 ||
    !partsOf(entry)
      .flatMap(parameterNames)
      .some((name) => secrets.includes(name));
  const others = earlier.filter((entry) => entry !== script && isSafe(entry));
  return mayContainPassword(script) || !isSafe(script) ? others : [script, ...others];
}
