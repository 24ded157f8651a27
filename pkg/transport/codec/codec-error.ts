export type CodecErrorCode =
  "MALFORMED" | "TOO_DEEP" | "FORBIDDEN_KEY" | "UNSAFE_INTEGER" | "WRONG_SHAPE" | "UNENCODABLE";

/** A message that cannot be decoded or encoded; `field` names the offending field. */
export class CodecError extends Error {
  readonly code: CodecErrorCode;
  readonly field: string | undefined;
  override readonly name = "CodecError";
  constructor(code: CodecErrorCode, message: string, field?: string) {
    super(message);
    this.code = code;
    this.field = field;
  }
}
