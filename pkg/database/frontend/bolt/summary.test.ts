import { expect, it } from "vitest";
import { ALL_NOTIFICATIONS } from "./notifications.ts";
import { summaryFields } from "./summary.ts";

const place = { offset: 7, line: 1, column: 8 };
const notices = [{ kind: "UnknownLabel", subject: "Persn", place }] as const;

it("encodes notifications in the format of each Bolt version", () => {
  const fieldsIn = (minor: number) =>
    summaryFields(
      { type: "r", counters: {}, notices },
      {
        version: { major: 5, minor },
        database: "neo4j",
        hasColumns: true,
        isEmpty: true,
        consumedAfterMs: 0,
        filter: ALL_NOTIFICATIONS,
      },
    );
  const [older] = fieldsIn(4).get("notifications") as Map<string, unknown>[];
  expect(older?.get("severity")).toBe("WARNING");
  expect(older?.get("position")).toEqual(new Map(Object.entries(place)));
  const statuses = fieldsIn(6).get("statuses") as Map<string, unknown>[];
  expect(statuses.map((status) => status.get("gql_status"))).toEqual(["02000", "01N50"]);
  expect(fieldsIn(6).has("notifications")).toBe(false);
});
