import { invalid } from "../../admin/invalid-field.ts";
import { ReplicationError } from "../../replication/index.ts";

/**
 * Parses the access mode and impersonation fields of a request. Field names match
 * case-insensitively and ignoring `_` and `-`, because overlooking a read-only flag would allow a
 * write.
 * @returns whether the request is read-only
 * @throws ReplicationError `INVALID` for an unknown value; `FORBIDDEN` for impersonation
 */
export function isReadOnlyRequest(fields: object): boolean {
  let readOnly = false;
  for (const [field, value] of Object.entries(fields)) {
    if (value === undefined || value === null) continue;
    switch (field.toLowerCase().replace(/[_-]/g, "")) {
      case "mode":
      case "accessmode":
      case "defaultaccessmode": {
        const mode = typeof value === "string" ? value.toLowerCase() : undefined;
        if (mode !== "read" && mode !== "write") throw invalid(field, 'must be "Read" or "Write"');
        readOnly ||= mode === "read";
        break;
      }
      case "readonly":
        if (typeof value !== "boolean") throw invalid(field, "must be true or false");
        readOnly ||= value;
        break;
      case "impersonateduser":
      case "impuser":
        throw new ReplicationError(
          "FORBIDDEN",
          "impersonation is not supported; connect as that user",
          { field: "impersonatedUser" },
        );
    }
  }
  return readOnly;
}
