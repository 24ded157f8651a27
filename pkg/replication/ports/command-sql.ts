import type { Entry } from "./entry.ts";

/** A logged command as SQL, for an operator to review. */
export interface CommandSql {
  /** Complete statements with their parameters as literals, or comments. */
  readonly sql: string;
  /** The command failed or was not executed, so its statements must not be repeated. */
  readonly isRejected?: boolean;
  /** The command may have changed data in a way that `sql` only describes. */
  readonly isIncomplete?: boolean;
}

/** @param tail - reads the entries around `entry`, for a command that spans several */
export type CommandToSql = (entry: Entry, tail: () => Iterable<Entry>) => CommandSql;
