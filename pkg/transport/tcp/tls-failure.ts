/** Operating system error codes, except `EPROTO`, which carries OpenSSL's alerts. */
const SYSTEM_CODE = /^E(?!RR_|PROTO$)[A-Z]/;

/** Whether TLS ended the connection: a bad certificate, a version mismatch or an alert. */
export function isTlsFailure(error: unknown): boolean {
  const code = (error as { code?: unknown } | undefined)?.code;
  return typeof code === "string" && !SYSTEM_CODE.test(code);
}
