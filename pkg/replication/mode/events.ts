import type { LogLevel } from "../../runtime/index.ts";

/** How a protocol event is logged. */
export interface EventText {
  readonly level: LogLevel;
  readonly text: string;
  /** The event is also kept in the node's list of role changes, which operators can query. */
  readonly isRecorded?: true;
}

export type EventTexts<Event extends string = string> = Readonly<Record<Event, EventText>>;

export const info = (text: string): EventText => ({ level: "info", text });
export const warn = (text: string): EventText => ({ level: "warn", text });
export const error = (text: string): EventText => ({ level: "error", text });
export const recorded = (event: EventText): EventText => ({ ...event, isRecorded: true });

export const COMMON_EVENTS = {
  writes_refused: warn("[replication] Refusing writes"),
  writes_resumed: info("[replication] Accepting writes again"),
  stopping: recorded(info("[replication] Stopping")),
  node_failed: recorded(error("[replication] The node has failed")),
};
