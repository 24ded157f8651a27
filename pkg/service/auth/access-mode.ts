import { ReplicationError } from "../../replication/index.js";

/**
 * Reads the fields of a request that restrict its rights. Names match in any case, with or without
 * `_` and `-`: a restriction that is ignored would let a write through.
 * @returns whether the request must not write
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
        if (mode !== "read" && mode !== "write") throw invalid(field, '"Read" or "Write"');
        readOnly ||= mode === "read";
        break;
      }
      case "readonly":
        if (typeof value !== "boolean") throw invalid(field, "true or false");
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

function invalid(field: string, expected: string): ReplicationError {
  return new ReplicationError("INVALID", `${field}: must be ${expected}`, { field });
}
