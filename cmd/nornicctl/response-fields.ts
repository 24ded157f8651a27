import { numberLiteral, stringifyJson } from "../../pkg/base/index.ts";
import { printable } from "../../pkg/base/printable.ts";
import { EXIT } from "../exit-codes.ts";
import type { Client, Json } from "./client.ts";
import { Failure } from "./failure.ts";
import type { CommandResult } from "./output.ts";

export const object = (value: unknown): Json => Object(value) as Json;
export const list = (value: unknown): readonly Json[] =>
  Array.isArray(value) ? value.map(object) : [];

/** Formats a response field for display; a missing value is a dash. */
export function show(value: unknown): string {
  if (value === undefined || value === null) return "-";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number") return numberLiteral(value);
  return printable(typeof value === "object" ? stringifyJson(value) : String(value));
}

export function unexpected(client: Client, path: string): Failure {
  return new Failure(
    EXIT.failed,
    "NOT_OURS",
    `${client.endpoint} is not a nornicd node: unexpected response to ${path}`,
    "set --endpoint to the HTTP address of a node of this version",
  );
}

/** The result of an online subcommand. Its JSON is the response, with the endpoint that sent it. */
export function responseResult(
  client: Client,
  body: Json,
  text: string,
  isOk = true,
): CommandResult {
  const exit = isOk ? EXIT.ok : EXIT.problemFound;
  return { exit, json: { endpoint: client.endpoint, ...body }, text };
}
