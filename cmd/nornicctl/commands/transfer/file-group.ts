/** The argument of one `--nodes`, `--relationships` or `--table`, with the options that follow it. */
export interface FileGroup {
  readonly kind: "nodes" | "relationships" | "table";
  /** The labels, the type or the table. */
  readonly name: string | undefined;
  readonly file: readonly string[];
  header?: string;
  id?: string;
  from?: string;
  to?: string;
  properties?: string;
  createEndpoints?: string | boolean;
}
