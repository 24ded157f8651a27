import { isList, type Value, type ValueMap } from "../../../storage/values/index.ts";
import type { Notification } from "../../session/index.ts";
import { diagnosticRecord } from "./failures.ts";

/** Selects the notifications a client receives. Set in HELLO; a transaction may override it. */
export interface NotificationFilter {
  readonly minimum: string;
  readonly disabled: readonly Value[];
}

export const ALL_NOTIFICATIONS: NotificationFilter = { minimum: "INFORMATION", disabled: [] };

/**
 * Parses the notification filter that a client sent.
 * @param otherwise the defaults for fields that the client omits
 */
export function notificationFilter(
  extra: ValueMap,
  otherwise: NotificationFilter,
): NotificationFilter {
  const minimum = extra.get("notifications_minimum_severity");
  const disabled =
    extra.get("notifications_disabled_classifications") ??
    extra.get("notifications_disabled_categories") ??
    null;
  return {
    minimum: typeof minimum === "string" ? minimum.toUpperCase() : otherwise.minimum,
    disabled: isList(disabled) ? disabled : otherwise.disabled,
  };
}

export function filterNotifications(
  notifications: readonly Notification[],
  { minimum, disabled }: NotificationFilter,
): readonly Notification[] {
  if (notifications.length === 0 || minimum === "OFF") return [];
  return notifications.filter(
    ({ severity, category }) =>
      (minimum !== "WARNING" || severity === "WARNING") && !disabled.includes(category),
  );
}

/** Encodes a notification for Bolt 5.4 and earlier. */
export function notificationFields(notification: Notification): ValueMap {
  const { code, title, description, severity, category, position } = notification;
  return new Map<string, Value>([
    ["code", code],
    ["title", title],
    ["description", description],
    ["severity", severity],
    ["category", category],
    ["position", new Map(Object.entries(position))],
  ]);
}

/** Encodes a notification as a GQL status object, for Bolt 5.5 and later. */
export function notificationStatus(notification: Notification): ValueMap {
  const { code, title, description, severity, category, position } = notification;
  const record = new Map(diagnosticRecord(category));
  record.set("_severity", severity);
  record.set("_position", new Map(Object.entries(position)));
  return new Map<string, Value>([
    ["gql_status", notification.status],
    ["status_description", notification.statusText],
    ["description", description],
    ["neo4j_code", code],
    ["title", title],
    ["diagnostic_record", record],
  ]);
}
