import { messageOf } from "../../base/message-of.ts";
import { sh } from "../../base/shell.ts";
import { BackupError } from "../errors.ts";

/** A response with a successful status whose content is incomplete or is an error. */
export class InvalidResponse extends Error {
  override readonly name = "InvalidResponse";
}

export class ProxyError extends Error {
  override readonly name = "ProxyError";
}

/** The fields that the SDK adds to an error. */
interface SdkError {
  readonly name?: string;
  readonly Code?: string;
  readonly Region?: string;
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly statusCode: number; readonly headers: Record<string, string> };
}

export function statusOf(error: unknown): number | undefined {
  const { $metadata, $response }: SdkError = Object(error);
  return error instanceof InvalidResponse
    ? 200
    : ($metadata?.httpStatusCode ?? $response?.statusCode);
}

export const codeOf = (error: unknown): string => (Object(error) as SdkError).Code ?? "";

const isDenied = (error: unknown): boolean => [401, 403].includes(statusOf(error) ?? 0);

const lacksCredentials = (error: unknown): boolean =>
  (Object(error) as SdkError).name === "CredentialsProviderError";

const TRANSIENT_CODES =
  /^(RequestTimeout|SlowDown|OperationAborted|BadDigest|IncompleteBody)$|Throttl/;

/** Network errors, invalid responses, throttling and server errors. */
export function isTransient(error: unknown): boolean {
  const status = statusOf(error);
  if (status === undefined) return !(error instanceof BackupError);
  if (status < 300 || status >= 500) return status !== 501;
  return status === 408 || status === 429 || TRANSIENT_CODES.test(codeOf(error));
}

/** S3 refuses an expired or malformed session token with status 400. */
export const refusesCredentials = (error: unknown): boolean =>
  isDenied(error) ||
  ["ExpiredToken", "InvalidToken", "TokenRefreshRequired"].includes(codeOf(error));

/** After this error the SDK adjusts its clock, so that one more attempt may succeed. */
export const isClockSkewed = (error: unknown): boolean => codeOf(error) === "RequestTimeTooSkewed";

/** The server's status, code and message, or the cause of a network error. */
export function reasonOf(error: unknown): string {
  const status = statusOf(error);
  const first = error instanceof AggregateError ? error.errors[0] : error;
  const [message = ""] = messageOf(first).split("\n");
  if (status === undefined) return message;
  if (status < 300) return `invalid response: ${message}`;
  const code = codeOf(error);
  const text = code === "" || message === "UnknownError" ? "" : `: ${message}`;
  return `status ${status}${code && `, ${code}`}${text}`;
}

/** @param region - the one for which requests are signed */
export function hintFor(error: unknown, region: string): string {
  const { Region, $response }: SdkError = Object(error);
  const actual = Region ?? $response?.headers["x-amz-bucket-region"] ?? region;
  const status = statusOf(error);
  const code = codeOf(error);
  if (actual !== region)
    return `the bucket is in region ${actual}: set ${sh`NORNICDB_BACKUP_S3_REGION=${actual}`}, and NORNICDB_BACKUP_S3_ENDPOINT to that region's`;
  if (code === "RequestTimeTooSkewed") return "synchronize this machine's clock";
  if (code === "NoSuchBucket") return "create the bucket, or correct the URL";
  if (code === "ExpiredToken")
    return "renew the temporary credentials; those in environment variables need a restart";
  if (code.startsWith("KMS.")) return "check NORNICDB_BACKUP_S3_KMS_KEY_ID and that key's policy";
  if (lacksCredentials(error))
    return "set NORNICDB_BACKUP_S3_ACCESS_KEY_ID and the secret access key, or provide AWS credentials";
  if (isDenied(error)) return "check the S3 credentials and the bucket's policy";
  if (status !== undefined && isTransient(error)) return "try again when the service has recovered";
  if (error instanceof ProxyError) return "check NORNICDB_BACKUP_S3_PROXY";
  if (/SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)/.test(String(Object(error).code)))
    return "set NORNICDB_BACKUP_S3_CA_FILE to the certificate of the endpoint's CA";
  return "check NORNICDB_BACKUP_S3_ENDPOINT and NORNICDB_BACKUP_S3_REGION, and that the service is running; a proxy must be named in NORNICDB_BACKUP_S3_PROXY";
}
