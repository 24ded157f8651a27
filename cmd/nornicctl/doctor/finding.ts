/** The result of one check. `warn` is a risk that may be intended; `unknown` was not examined. */
export interface Finding {
  readonly name: string;
  readonly status: "ok" | "warn" | "fail" | "unknown";
  readonly detail: string;
  /** The suggested fix. */
  readonly next?: string | undefined;
}
