import { createPrivateKey, type KeyObject, type X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { parseTokens } from "../pkg/admin/auth/authentication.ts";
import { messageOf } from "../pkg/base/message-of.ts";
import {
  ConfigError,
  type LoadedConfig,
  type Problem,
  SECRET_BYTES_MIN,
  type SettingName,
} from "../pkg/config/index.ts";
import { readText } from "../pkg/config/read-text.ts";
import {
  expiryOf,
  issuersOf,
  type Purpose,
  servesPurpose,
  toCertificates,
} from "../pkg/runtime/node/certificates.ts";

const DAY_MS = 86_400_000;
/** Warn about certificates that expire within this many days. */
const EXPIRY_WARNING_DAYS = 30;

type Report = (setting: SettingName, sentence: string, warning?: true) => void;

/**
 * Validates the files that the settings refer to, with the same checks as startup.
 * @returns the settings, with any warnings about these files added
 * @throws ConfigError listing every problem
 */
export function withFilesChecked(loaded: LoadedConfig): LoadedConfig {
  const { config, origins } = loaded;
  const problems: Problem[] = [];
  const warnings: Problem[] = [];
  const displayName = (name: SettingName) => origins.get(name)?.detail ?? name;
  const report: Report = (name, sentence, warning) => {
    const problem = {
      setting: displayName(name),
      given: null,
      allowed: null,
      nearest: null,
      sentence,
    };
    (warning ? warnings : problems).push(problem);
  };
  const attempt = (run: () => void) => {
    try {
      run();
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      problems.push(...error.problems);
    }
  };
  const { authTokensFile } = config;
  if (authTokensFile !== null) {
    const text = () => readText(authTokensFile, displayName("auth_tokens_file"));
    attempt(() => checkTokens(text(), authTokensFile, report));
  }
  if (config.clientTls.enabled) checkOwn("tls", config.clientTls, report, true, ["serverAuth"]);
  if (config.witness || config.mode !== "standalone") {
    const { secretFile, previousSecretFile } = config.cluster;
    if (secretFile !== null) checkSecret(secretFile, "cluster.secret_file", report);
    if (previousSecretFile !== null)
      checkSecret(previousSecretFile, "cluster.previous_secret_file", report);
    if (config.tls.enabled) checkCertificates(config, report);
  }
  if (problems.length > 0) throw new ConfigError(problems);
  return { ...loaded, warnings: [...loaded.warnings, ...warnings] };
}

function checkTokens(text: string, path: string, report: Report): void {
  try {
    parseTokens(text);
  } catch (error) {
    report("auth_tokens_file", `${path}: ${reasonOf(error)}`);
  }
}

function checkSecret(path: string, name: SettingName, report: Report): void {
  const text = contents(path, name, report);
  if (text === undefined) return;
  const bytes = Buffer.byteLength(text.trim());
  if (bytes >= SECRET_BYTES_MIN) return;
  report(name, `${path} contains ${bytes} bytes; at least ${SECRET_BYTES_MIN} are needed`);
}

function checkCertificates({ tls, witness }: LoadedConfig["config"], report: Report): void {
  const { caFile, insecureSkipVerify } = tls;
  const waived = insecureSkipVerify ? true : undefined;
  const purposes: readonly Purpose[] = witness ? ["serverAuth"] : ["serverAuth", "clientAuth"];
  checkOwn("cluster.tls", tls, report, waived, tls.verifyClient && !waived ? purposes : []);
  const caCertificates = certificatesIn(caFile, "cluster.tls.ca_file", report) ?? [];
  const newest = caCertificates.toSorted((a, b) => expiryOf(b) - expiryOf(a))[0];
  if (newest !== undefined) checkDates(newest, "cluster.tls.ca_file", caFile, report, waived);
  // During a rotation, the file has a newer CA than the one on which this node still depends.
  const [own, ...intermediates] =
    certificatesIn(tls.certFile, "cluster.tls.cert_file", () => {}) ?? [];
  const issuers = own === undefined ? [] : issuersOf(own, [...intermediates, ...caCertificates]);
  for (const issuer of issuers.filter((one) => one !== newest && caCertificates.includes(one)))
    checkDates(issuer, "cluster.tls.ca_file", caFile, report, true);
}

/**
 * Validates this node's certificate and private key.
 * @param waived - makes an expired or not yet valid certificate a warning instead of an error. Set
 * when the certificate may still be accepted: by clients, which decide for themselves, or by peers
 * when certificate verification is turned off.
 */
function checkOwn(
  section: "cluster.tls" | "tls",
  { certFile, keyFile }: { readonly certFile: string | null; readonly keyFile: string | null },
  report: Report,
  waived: true | undefined,
  purposes: readonly Purpose[],
): void {
  const [certName, keyName] = [`${section}.cert_file`, `${section}.key_file`] as const;
  const [own, ...intermediates] = certificatesIn(certFile, certName, report) ?? [];
  if (own !== undefined) checkDates(own, certName, certFile, report, waived);
  for (const issuer of own === undefined ? [] : issuersOf(own, intermediates))
    checkDates(issuer, certName, certFile, report, true);
  for (const purpose of purposes) {
    if (own === undefined || servesPurpose(own, purpose)) continue;
    const text = `the certificate in ${certFile} will be rejected: its extendedKeyUsage lacks ${purpose}`;
    report(certName, text, true);
  }
  const key = keyFile === null ? undefined : contents(keyFile, keyName, report);
  if (key === undefined) return;
  let secret: KeyObject;
  try {
    secret = createPrivateKey(key);
  } catch (error) {
    report(keyName, `${keyFile} is not a private key in PEM: ${reasonOf(error)}`);
    return;
  }
  if (own === undefined) return;
  if (!own.checkPrivateKey(secret)) {
    report(keyName, `${keyFile} is not the key of the certificate in ${certFile}`);
    return;
  }
  try {
    createSecureContext({ cert: own.toString(), key });
  } catch (error) {
    report(certName, `${certFile} cannot be used for TLS: ${reasonOf(error)}`);
  }
}

function certificatesIn(
  path: string | null,
  name: SettingName,
  report: Report,
): readonly X509Certificate[] | undefined {
  const text = path === null ? undefined : contents(path, name, report);
  if (text === undefined) return undefined;
  try {
    const found = toCertificates(text);
    if (found.length > 0) return found;
    report(name, `${path} contains no PEM certificate`);
  } catch (error) {
    report(name, `${path} contains an invalid certificate: ${reasonOf(error)}`);
  }
  return undefined;
}

function checkDates(
  certificate: X509Certificate,
  name: SettingName,
  path: string | null,
  report: Report,
  waived: true | undefined,
): void {
  const now = Date.now();
  const begins = Date.parse(certificate.validFrom);
  const ends = expiryOf(certificate);
  const day = (ms: number) => new Date(ms).toISOString();
  if (ends < now) {
    report(name, `the certificate in ${path} expired at ${day(ends)}; renew it`, waived);
  } else if (begins > now) {
    const clock = "renew it, or set this machine's clock";
    report(name, `the certificate in ${path} is not valid before ${day(begins)}; ${clock}`, waived);
  } else if (ends - now < EXPIRY_WARNING_DAYS * DAY_MS) {
    report(name, `the certificate in ${path} expires at ${day(ends)}; renew it before then`, true);
  }
}

function contents(path: string, name: SettingName, report: Report): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    report(name, `${path} cannot be read: ${reasonOf(error)}`);
    return undefined;
  }
}

const reasonOf = (error: unknown) => messageOf(error);
