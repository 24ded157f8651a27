/**
 * The class of a `ValueError`. Callers match on the code, never on the message.
 * - `TYPE`: the type does not support the operation, component or conversion
 * - `ARGUMENT`: the type is right but the value is invalid, such as month 13 or an unknown time
 *   zone
 * - `ARITHMETIC`: overflow or division by zero
 * - `DATA`: the bytes or string do not encode a value
 */
export type ValueErrorCode = "TYPE" | "ARGUMENT" | "ARITHMETIC" | "DATA";

export class ValueError extends Error {
  readonly code: ValueErrorCode;
  readonly reason: "division_by_zero" | undefined;
  override readonly name = "ValueError";
  constructor(code: ValueErrorCode, message: string, reason?: "division_by_zero") {
    super(message);
    this.code = code;
    this.reason = reason;
  }
}
