/** The result of one check. `warn` means that the node can run, but degraded. */
export interface Finding {
  readonly name: string;
  readonly status: "ok" | "warn" | "fail";
  readonly detail: string;
  /** The suggested fix. */
  readonly next?: string | undefined;
}
