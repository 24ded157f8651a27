/** Messages on the blocking channel, through which the writer calls the application's thread. */

import type { Logger } from "../../runtime/index.ts";
import type { FunctionCall } from "../api/transactions.ts";
import type { Rejection } from "../errors.ts";
import type { Packed } from "../values.ts";

/** An encoded result, or an error. */
export type Completion = string | Rejection;

export type FromWriter =
  | ({ readonly kind: "call" } & FunctionCall)
  | { readonly kind: "response"; readonly completion: Completion }
  /** The file is about to be replaced. The writer waits for `suspended`. */
  | { readonly kind: "suspend" }
  | { readonly kind: "resume" }
  /** Another program has written to the file. */
  | { readonly kind: "modified" }
  | { readonly kind: "log"; readonly record: Parameters<Logger["log"]> };

export type ToWriter =
  | { readonly kind: "statement"; readonly text: Packed }
  | { readonly kind: "return"; readonly completion: Completion }
  | { readonly kind: "suspended" };
