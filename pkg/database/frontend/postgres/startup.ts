import type { Principal, ScramChallenge } from "../../service/index.ts";
import { SqlError } from "../../session/sql/index.ts";
import { type AuthenticatedClient, perform, type Routine, send } from "./effects.ts";
import { protocolViolation } from "./failures.ts";
import type { PostgresLimits } from "./limits.ts";
import {
  authenticationCleartextPassword,
  authenticationOk,
  authenticationSasl,
  backendKey,
  negotiateVersion,
  parameterStatus,
  saslContinue,
  saslFinal,
} from "./messages.ts";
import { FieldReader } from "./requests.ts";
import { Settings } from "./settings.ts";

const MAJOR = 3;
const MECHANISM = "SCRAM-SHA-256";

/**
 * Handles the startup message and authentication.
 * @throws SqlError, which is fatal to the connection
 */
export function* startup({ preAuthBytesMax }: PostgresLimits): Routine<Settings> {
  const { content } = yield* perform({ kind: "read", isFirst: true, bytesMax: preAuthBytesMax });
  const fields = new FieldReader(content);
  const version = fields.int32();
  if (version >>> 16 !== MAJOR)
    throw new SqlError(
      "0A000",
      `unsupported frontend protocol ${version >>> 16}.${version & 0xffff}: server supports 3.0`,
    );
  const options = readOptions(fields);
  const unknown = [...options.keys()].filter((name) => name.startsWith("_pq_."));
  if ((version & 0xffff) > 0 || unknown.length > 0) yield* send(negotiateVersion(unknown));
  const user = options.get("user");
  if (user === undefined || user === "")
    throw new SqlError("28000", "no PostgreSQL user name specified in startup packet");
  if (options.has("replication") && !/^(false|off|no|0)$/.test(options.get("replication") ?? ""))
    throw new SqlError("0A000", "Replication connections: not supported");
  const isAnonymous = commandLine(options.get("options") ?? "").some(
    ([name, value]) => name === "nornic.anonymous" && value === "on",
  );
  const principal = yield* authenticate(user, isAnonymous, preAuthBytesMax);
  const database = options.get("database") || user;
  return yield* completeStartup({ principal, user, database }, options);
}

function readOptions(fields: FieldReader): ReadonlyMap<string, string> {
  const options = new Map<string, string>();
  for (;;) {
    const name = fields.text();
    if (name === "") return options;
    options.set(name, fields.text());
  }
}

/** @param isAnonymous - the client has no credentials; the protocol requires a name nonetheless */
function* authenticate(user: string, isAnonymous: boolean, bytesMax: number): Routine<Principal> {
  const challenge = yield* perform({ kind: "challenge", user, isAnonymous });
  if (challenge === "anonymous")
    return yield* perform({ kind: "authenticate", credentials: { kind: "none" } });
  if (typeof challenge !== "string") return yield* authenticateScram(challenge, bytesMax);
  let password = "";
  if (challenge === "password") {
    yield* send(authenticationCleartextPassword());
    password = (yield* readPasswordMessage(bytesMax)).text();
  }
  return yield* perform({ kind: "authenticate", credentials: { kind: "basic", user, password } });
}

function* readPasswordMessage(bytesMax: number): Routine<FieldReader> {
  const { type, content } = yield* perform({ kind: "read", isFirst: false, bytesMax });
  if (type === "p") return new FieldReader(content);
  throw protocolViolation(`expected password response, got message type ${type.charCodeAt(0)}`);
}

/** SCRAM (RFC 5802, 7677), without channel binding. */
function* authenticateScram(challenge: ScramChallenge, bytesMax: number): Routine<Principal> {
  yield* send(authenticationSasl(MECHANISM));
  const initial = yield* readPasswordMessage(bytesMax);
  const mechanism = initial.text();
  if (mechanism !== MECHANISM)
    throw protocolViolation("client selected an invalid SASL authentication mechanism");
  const first = initial.bytes(initial.int32()).toString();
  const [, binding, bare, clientNonce] = /^([ny],[^,]*,)(n=[^,]*,r=([!-+\--~]+))/.exec(first) ?? [];
  if (binding === undefined || bare === undefined)
    throw protocolViolation("malformed SCRAM message");
  const nonce = clientNonce + (yield* perform({ kind: "nonce" }));
  const { salt, iterations } = challenge;
  const response = `r=${nonce},s=${salt.toString("base64")},i=${iterations}`;
  yield* send(saslContinue(response));
  const last = (yield* readPasswordMessage(bytesMax)).rest().toString();
  const [, without, given, proof] = /^(c=([^,]+),r=[^,]+)(?:,.*)?,p=([^,]+)$/.exec(last) ?? [];
  const isSame =
    without === `c=${given},r=${nonce}` &&
    Buffer.from(given ?? "", "base64").toString() === binding;
  if (!isSame || proof === undefined) throw protocolViolation("malformed SCRAM message");
  const message = `${bare},${response},${without}`;
  const { principal, signature } = yield* perform({
    kind: "prove",
    challenge,
    message,
    proof: Buffer.from(proof, "base64"),
  });
  yield* send(saslFinal(`v=${signature.toString("base64")}`));
  return principal;
}

const CONNECTION_PARAMETERS = new Set(["user", "database", "replication", "options"]);

function* completeStartup(
  client: AuthenticatedClient,
  options: ReadonlyMap<string, string>,
): Routine<Settings> {
  const { processId, secret, settings: given } = yield* perform({ kind: "authenticated", client });
  const settings = new Settings(given);
  const wanted = [...options].filter(
    ([name]) => !CONNECTION_PARAMETERS.has(name) && !name.startsWith("_pq_."),
  );
  // As in PostgreSQL, a parameter of its own overrides the same one in `options`.
  for (const [name, value] of [...commandLine(options.get("options") ?? ""), ...wanted])
    settings.set(name, value);
  const response = settings.reported.map(([name, value]) =>
    parameterStatus(name, value, settings.encoding),
  );
  yield* send(authenticationOk(), ...response, backendKey(processId, secret));
  return settings;
}

/**
 * Parses the `options` startup parameter: `-c NAME=VALUE`, with spaces in a value escaped by a
 * backslash.
 */
function commandLine(text: string): readonly (readonly [string, string])[] {
  const words = (text.match(/(?:\\.|[^\s\\])+/g) ?? []).map((word) => word.replace(/\\(.)/g, "$1"));
  const joined = words.join("\0").replace(/(^|\0)-c\0/g, "$1--");
  return joined
    .split("\0")
    .filter((word) => word !== "")
    .map((word) => {
      const [, name, value] = /^(?:--|-c)([\w.-]+)=([\s\S]*)$/.exec(word) ?? [];
      if (name === undefined || value === undefined)
        throw new SqlError("22023", `invalid command-line argument: ${word}`);
      return [name.replaceAll("-", "_"), value] as const;
    });
}
