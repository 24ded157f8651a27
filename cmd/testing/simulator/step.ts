/** One command that the application's state machine applied. */
export interface Step {
  readonly index: number;
  readonly term: number;
  readonly version: number;
  readonly timestampMs: number;
  readonly requestId: string;
  /** The command, serialized as JSON because `apply` may keep and mutate the original object. */
  readonly command: string;
}
