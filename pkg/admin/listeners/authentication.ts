import type { Config } from "../../config/index.js";
import { readText } from "../../config/read-text.js";
import { systemRandom } from "../../runtime/node/random.js";
import {
  type AuthenticationPolicy,
  parsePasswordPolicy,
  parseTokens,
} from "../auth/authentication.js";
import { ScramSalts } from "../auth/scram.js";

const SALT_KEY_BYTES = 32;

/** Builds the authentication policy. A tokens file takes precedence over a password. */
export function authenticationOf({ auth, authTokensFile, sql }: Config): AuthenticationPolicy {
  // Derive SCRAM keys only if the SQL listener is enabled: it takes about 1 ms per secret.
  const salts = sql.enabled ? new ScramSalts(systemRandom.bytes(SALT_KEY_BYTES)) : undefined;
  if (authTokensFile !== null) {
    return parseTokens(readText(authTokensFile, "NORNICDB_AUTH_TOKENS_FILE"), salts);
  }
  return auth.kind === "none"
    ? { kind: "none" }
    : parsePasswordPolicy(`${auth.user}:${auth.password.reveal()}`, salts);
}
