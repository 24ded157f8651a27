import {
  type ClientListener,
  EXPOSED,
  exposureRemedy,
  type Protection,
} from "../../config/exposure.ts";
import type { Config } from "../../config/index.ts";
import { readText } from "../../config/read-text.ts";
import { ReplicationError } from "../../replication/errors.ts";
import { systemRandom } from "../../runtime/node/random.ts";
import {
  type AuthenticationPolicy,
  type Authenticator,
  parsePasswordPolicy,
  parseTokens,
  retainTokens,
} from "../auth/authentication.ts";
import { ScramSalts } from "../auth/scram.ts";

const SALT_KEY_BYTES = 32;
const TOKENS_FILE = "NORNICDB_AUTH_TOKENS_FILE";

/**
 * Builds the authentication policy. A tokens file takes precedence over a password.
 * @param listeners - those that will use it, with their addresses at the start in `started`
 * @throws ReplicationError `INVALID` if it would leave one of them open to other machines
 */
export function authenticationOf(
  config: Config,
  listeners: readonly ClientListener[],
  started = config,
): AuthenticationPolicy {
  const { auth, authTokensFile, isAuthDisabled } = config;
  if (authTokensFile !== null)
    return parseTokens(readText(authTokensFile, TOKENS_FILE), saltsOf(config));
  if (auth.kind === "password")
    return parsePasswordPolicy(`${auth.user}:${auth.password.reveal()}`, saltsOf(config));
  for (const listener of listeners)
    checkExposure(started, listener, isAuthDisabled ? "disabled" : "default");
  return { kind: isAuthDisabled ? "none" : "owner" };
}

/** `loadConfig` checks this too, but a program can change its result, and a reload moves no listener. */
function checkExposure(config: Config, listener: ClientListener, protection: Protection): void {
  const endpoint = config[listener];
  if (endpoint === undefined || ("enabled" in endpoint && !endpoint.enabled)) return;
  const hint = exposureRemedy(listener, endpoint.address, protection);
  if (hint === undefined) return;
  const field = `NORNICDB_${listener.toUpperCase()}_ADDR`;
  throw new ReplicationError("INVALID", `the listener of ${field} ${EXPOSED}`, { field, hint });
}

/** SCRAM keys are derived only if the SQL listener is enabled: it takes about 1 ms per secret. */
const saltsOf = ({ sql }: Config): ScramSalts | undefined =>
  sql.enabled ? new ScramSalts(systemRandom.bytes(SALT_KEY_BYTES)) : undefined;

/**
 * Applies the tokens file alone, when a whole reload is not possible (rule CF-24). A file that cannot
 * be read has no lines.
 * @returns whether the file is valid
 */
export function reloadTokens(authenticator: Authenticator, config: Config): boolean {
  if (config.authTokensFile === null) return true;
  let text = "";
  try {
    text = readText(config.authTokensFile, TOKENS_FILE);
    authenticator.reload(parseTokens(text, saltsOf(config)));
    return true;
  } catch {
    authenticator.reload(retainTokens(authenticator.policy, text));
    return false;
  }
}
