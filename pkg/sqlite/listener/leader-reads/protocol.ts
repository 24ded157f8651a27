/** The requests with which a follower reads on its leader. They are a peer format. */

import type { Rejection } from "../../errors.ts";

export const READ = "sqlite read";
export const RELEASE = "sqlite release reader";

export type ReadCall =
  | { readonly kind: "pin" }
  | { readonly kind: "describe"; readonly sql: string }
  /** `args` is the encoded pair of the parameters and the session. */
  | { readonly kind: "read"; readonly sql: string; readonly args: string };

export type ReadRequest = ReadCall & {
  /** A random name for the reader. */
  readonly id: string;
  /** The request continues the read transaction that `pin` began. */
  readonly isPinned: boolean;
};

/** The encoded result, the statement's error, or null if the sender must read its own file. */
export type ReadResponse = string | Rejection | null;
