export type CodecErrorCode =
  "MALFORMED" | "TOO_DEEP" | "FORBIDDEN_KEY" | "UNSAFE_INTEGER" | "WRONG_SHAPE" | "UNENCODABLE";

/** A message that cannot be decoded or encoded; `field` names the offending field. */
export class CodecError extends Error {
  override readonly name = "CodecError";
  constructor(
    readonly code: CodecErrorCode,
    message: string,
    readonly field?: string,
  ) {
    super(message);
  }
}
